"""``--lab-strict`` fails doubtful tests, which pass without it under any filter."""

import warnings

import pytest

from foundation_lab.errors import DoubtfulResult, warn, warn_without_failing
from foundation_lab.experiments.harness.executors.worker_warnings import collected
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

SUITE = """
import contextlib, queue, threading, warnings
import pytest
from foundation_lab import Backend, Workload, lab, poisson, telemetry
from foundation_lab.errors import DoubtfulResult, warn_without_failing
from foundation_lab.testing import leads_to

def serve(sim, error_rate, metric="web.error_rate", until=5):
    db = Backend(sim, "db", service_time=0.01, error_rate=error_rate)
    Workload(sim, "web", poisson(10), db.request)
    sim.add_objectives(at_most={metric: "1%"})
    if until:
        sim.run(until=until)

def slip(refute_event):
    with refute_event("cart.failed", timeout=1, within=0):
        telemetry.emit("cart.failed")

@pytest.fixture
def doubtful_fixture():
    warn_without_failing("in setup")

def test_doubtful_check(refute_event):
    with contextlib.suppress(Exception):
        slip(refute_event)

def test_doubtful_objective(sim):
    serve(sim, 0.5)

def test_doubtful_stream(sim):
    serve(sim, 0, "wbe.error_rate")

@pytest.mark.seeds(3)
def test_doubtful_second_seed(sim):
    serve(sim, 0.5 if sim.seed == 1 else 0)

def test_doubtful_status(sim):
    sim.add_objectives(at_most={"pay.error_rate": "1%"})
    for status in (200, 500):
        with telemetry.span("pay", status=status):
            sim.run(until=sim.now + 1)

def test_doubtful_setup(doubtful_fixture):
    pass

def test_doubtful_thread():
    thread = threading.Thread(target=warn_without_failing, args=["in a thread"])
    thread.start()
    thread.join()

def test_doubtful_beside_another_warning(refute_event):
    with pytest.deprecated_call():
        warnings.warn("old", DeprecationWarning)
        slip(refute_event)

def test_doubtful_capture(capture_events):
    with capture_events("cart.paid") as captured:
        pass
    assert captured

def failed_run():
    with lab.record() as runs, telemetry.span("pay", outcome="error"):
        pass
    return runs[0].with_objectives(at_most={"error_rate": "1%"})

def test_doubtful_gate():
    lab.gate(failed_run())

def test_doubtful_open_case(sim, monitor, is_busy=False):
    if is_busy:
        sim.call_in(1, list)
    with monitor(leads_to("cart.filled", "cart.paid", within=60)):
        for name in ("filled", "paid", "filled"):
            telemetry.emit(f"cart.{name}")

def test_open_case_under_load(sim, monitor):
    test_doubtful_open_case(sim, monitor, is_busy=True)

def test_doubtful_method(wait_for):
    wait_for(lambda: threading.Event().is_set)

def test_callback(wait_for):
    callbacks = [threading.Event().set]
    wait_for(lambda: callbacks[0])

def submit_without_waiting(capture):
    jobs = queue.Queue()
    worker = threading.Thread(target=lambda: telemetry.emit("cart.lost", cart=jobs.get()))
    worker.start()
    worker.join(1)
    with capture:
        jobs.put(1)
    worker.join()

def test_doubtful_queued_job(virtual_time, capture_events):
    submit_without_waiting(capture_events("cart.lost"))

def test_unrelated_queued_job(virtual_time, capture_events):
    submit_without_waiting(capture_events("mail.sent"))

def test_gate():
    assert not lab.gate(failed_run())

def test_objective(sim):
    serve(sim, 0)

def test_expected_miss(sim, events):
    serve(sim, 0.5)
    assert not any(map(lab.gate, [sim, sim.recording, events]))

def test_doubtful_miss_after_a_gate(sim):
    serve(sim, 0.5, until=1)
    assert not lab.gate(sim)
    sim.run(until=2)

def test_model_that_never_runs(sim):
    sim.add_objectives(at_most={"web.error_rate": "1%"})

def test_advice():
    warn_without_failing("this is slow", UserWarning)

def test_expected(refute_event):
    with pytest.warns(DoubtfulResult):
        slip(refute_event)

@pytest.mark.filterwarnings("ignore:Objectives were not met")
def test_ignored_by_message(sim):
    serve(sim, 0.5)

@pytest.mark.filterwarnings("ignore::UserWarning")
def test_ignored_by_class(refute_event):
    slip(refute_event)
"""
DOUBTFUL = {"check", "objective", "stream", "second_seed", "setup", "status", "thread"}
DOUBTFUL |= {"beside_another_warning", "capture", "gate", "open_case", "method", "queued_job"}
DOUBTFUL |= {"miss_after_a_gate"}
CERTAIN = {"check", "beside_another_warning", "capture", "gate"}


@pytest.mark.parametrize(
    ("options", "failing"),
    [
        (["-W", "error::foundation_lab.testing.VacuousWait"], CERTAIN),
        (["-o", "lab_strict=false"], CERTAIN),
        (["--lab-strict"], DOUBTFUL),
        (["-o", "lab_strict=true", "-W", "default", "--lab-virtual"], DOUBTFUL),
        (["--lab-strict", "-W", "ignore:in setup", "-W", "ignore"], DOUBTFUL - {"setup"}),
    ],
)
def test_strict_mode_fails_every_doubtful_test(pytester, options, failing):
    pytester.makepyfile(SUITE)
    reports = run_pytest(pytester, *options).reprec.getreports("pytest_runtest_logreport")
    failed = [each.head_line.removeprefix("test_doubtful_") for each in reports if each.failed]
    assert sorted(failed) == sorted(failing)
    assert len({each.nodeid for each in reports}) == SUITE.count("def test_")


STARTED_ON_FIRST_USE = """
import asyncio, functools, queue, threading
import pytest
from foundation_lab import telemetry

@functools.cache
def printer():
    pages = queue.Queue()
    def work():
        while page := pages.get():
            telemetry.emit("page.printed", page=page)
    threading.Thread(target=work, daemon=True).start()
    return pages

@pytest.mark.parametrize("page", [1, 2])
def test_worker(assert_event, wait_for, page):
    with assert_event("page.printed", page=page):
        printer().put(page)
    wait_for(lambda: printer().not_empty._waiters)
    if page == 2:
        printer().put(None)

@functools.cache
class Tray:
    def __init__(self, size):
        self.sheets, self.loop = [], asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()
        asyncio.run_coroutine_threadsafe(self.feed(), self.loop)

    async def feed(self):
        while await asyncio.sleep(1, True):
            if self.sheets:
                telemetry.emit("sheet.fed", size=self.sheets.pop())

@pytest.mark.parametrize("size", ["a3", "a4", "a4", "a3"])
def test_loop(assert_event, size):
    with assert_event("sheet.fed", size=size):
        Tray(size).sheets.append(size)
"""


@pytest.mark.parametrize(("option", "passed"), [("--lab-virtual", 6), ("-ktest_worker", 2)])
def test_background_work_that_starts_on_first_use_serves_later_tests(pytester, option, passed):
    pytester.makepyfile(STARTED_ON_FIRST_USE)
    run_pytest(pytester, "--lab-strict", option, inside=False).assert_outcomes(passed=passed)


def test_an_invalid_setting_is_a_usage_error(pytester):
    assert run_pytest(pytester, "-o", "lab_strict=maybe").ret == pytest.ExitCode.USAGE_ERROR


def test_warnings_from_workers_stay_doubts_and_keep_their_severity():
    with warnings.catch_warnings(action="always"), collected() as forwarded:
        warn_without_failing("a guess")
        warn("a fact")
    guess, fact = forwarded
    with warnings.catch_warnings(record=True, action="error") as shown:
        guess.give()
    assert [issubclass(each.category, DoubtfulResult) for each in shown] == [True]
    warnings.simplefilter("error", DoubtfulResult)
    with pytest.raises(DoubtfulResult):
        fact.give()


OTHER_SIMULATION = """
import threading
from foundation_lab import lab, telemetry

def test_that_uses_the_shared_clock():
    thread = threading.Thread(target=telemetry.emit, args=["shop.opened"])
    thread.start()
    thread.join()

def test_refutation(refute_event):
    with refute_event("request.finished"):
        lab.build("first_run").run(until=1)

def test_capture(capture_events):
    with capture_events("request.finished"):
        lab.build("first_run").run(until=1)

def test_model_that_ran_before(refute_event):
    lab.build("first_run").run(until=1)
    with refute_event("request.finished"):
        pass
"""


@pytest.mark.parametrize(("option", "failed"), [("--lab-strict", 2), ("-ra", 0)])
def test_check_of_the_wrong_simulation_is_noticed_after_other_tests(pytester, option, failed):
    pytester.makepyfile(OTHER_SIMULATION)
    outcomes = run_pytest(pytester, "--lab-virtual", option, inside=False).parseoutcomes()
    assert (outcomes["passed"], outcomes.get("failed", 0)) == (4 - failed, failed)


INTERFERING = """
import logging, unittest.mock, warnings
import pytest
from foundation_lab import lab, telemetry
from foundation_lab.testing import VacuousWait

@pytest.fixture
def slip(refute_event):
    def check():
        with refute_event("lift.stuk", within=0):
            telemetry.emit("lift.stuck")
    return check

def log_warnings(request):
    logging.captureWarnings(True)
    request.addfinalizer(lambda: logging.captureWarnings(False))

START_UPS = {
    "logging": log_warnings,
    "category": lambda _: warnings.filterwarnings("ignore", category=UserWarning),
    "everything": lambda _: warnings.simplefilter("ignore"),
    "pattern": lambda _: warnings.filterwarnings("ignore", message=".*"),
    "reset": lambda _: warnings.resetwarnings(),
    "display": lambda _: setattr(warnings, "showwarning", lambda *_: None),
}

@pytest.fixture(params=START_UPS)
def application(request):
    with warnings.catch_warnings():
        START_UPS[request.param](request)
        yield

@pytest.fixture
def silent():
    warnings.simplefilter("ignore")

def test_doubtful_check(application, slip):
    slip()

def test_doubtful_gate(application):
    with lab.record() as runs, telemetry.span("ride", outcome="error"):
        pass
    lab.gate(runs[0].with_objectives(at_most={"error_rate": "1%"}))

def test_doubtful_teardown(sim, silent):
    sim.add_objectives(at_most={"ride.error_rate": "1%"})
    with telemetry.span("ride", outcome="error"):
        sim.run(until=1)

def test_doubtful_late_fixture(request, slip):
    request.getfixturevalue("silent")
    slip()

def test_doubtful_logging_in_the_test(request, slip):
    log_warnings(request)
    slip()

def test_doubtful_beside_another_warning(application, slip):
    with pytest.deprecated_call():
        warnings.warn("old", DeprecationWarning)
        slip()

def test_warns(application, slip):
    with pytest.warns(VacuousWait):
        slip()

def test_raises(application, slip):
    with warnings.catch_warnings(action="error"), pytest.raises(VacuousWait):
        slip()

def test_recwarn(application, slip, recwarn):
    slip()
    assert len(recwarn) == 1

def test_own_log(request, slip, caplog):
    log_warnings(request)
    slip()
    assert "lift.stuk" in caplog.text

@pytest.fixture
def logged(request):
    log_warnings(request)

def test_log_of_a_fixture(logged, slip, caplog):
    slip()
    assert "lift.stuk" in caplog.text

@pytest.mark.parametrize("logger", ["py.warnings", None])
def test_assert_logs(logged, slip, logger):
    with unittest.TestCase().assertLogs(logger):
        slip()

def test_doubtful_log_of_something_else(logged, slip):
    with unittest.TestCase().assertLogs("lift"):
        logging.getLogger("lift").warning("stuck")
        slip()

@pytest.fixture
def shown(monkeypatch):
    seen = []
    monkeypatch.setattr(warnings, "showwarning", lambda message, *_: seen.append(message))
    return seen

def test_list_of_a_fixture(shown, slip):
    slip()
    assert len(shown) == 1

@pytest.fixture
def show():
    with unittest.mock.patch("warnings.showwarning") as mock:
        yield mock

def test_mock_of_a_fixture(show, slip):
    slip()
    show.assert_called_once()

def test_own_filter(application, slip):
    warnings.simplefilter("ignore")
    slip()

def test_own_filter_before_a_late_fixture(request, slip):
    warnings.simplefilter("ignore", UserWarning)
    request.getfixturevalue("silent")
    slip()

def test_own_display(application, slip):
    with unittest.mock.patch("warnings.showwarning") as show:
        slip()
    show.assert_called_once()

@pytest.mark.filterwarnings("ignore::UserWarning")
def test_marker(silent, slip):
    slip()

@pytest.fixture
def expects_the_slip():
    warnings.filterwarnings("ignore", message=".*could not have failed")

def test_fixture_that_names_it(expects_the_slip, silent, slip):
    slip()

@pytest.fixture
def slips_quietly(slip):
    with warnings.catch_warnings(action="ignore"):
        slip()

def test_doubt_of_a_fixture(slips_quietly):
    pass
"""


def test_an_application_cannot_hide_doubts_but_a_test_can_expect_them(pytester):
    pytester.makepyfile(INTERFERING)
    hooks = warnings.showwarning, warnings._showwarnmsg
    result = run_pytest(pytester, "--lab-strict", "-W", "default")
    reports = result.reprec.getreports("pytest_runtest_logreport")
    doubtful_tests = {each.head_line for each in reports if "doubtful" in each.head_line}
    assert {each.head_line for each in reports if each.failed} == doubtful_tests
    assert len(doubtful_tests) == 22
    assert (warnings.showwarning, warnings._showwarnmsg) == hooks


def test_filters_do_not_pile_up_if_pytest_does_not_restore_them(pytester):
    pytester.makepyfile(
        """
        import pytest, warnings

        @pytest.fixture(autouse=True)
        def quiet():
            warnings.filterwarnings("ignore", message="old")
            warnings.simplefilter("ignore")

        @pytest.mark.parametrize("repeat", range(6))
        def test_it(repeat, counts=set()):
            counts.add(len(warnings.filters))
            assert len(counts) <= 2
        """
    )
    with warnings.catch_warnings():
        run_pytest(pytester, "--lab-strict", "-p", "no:warnings").assert_outcomes(passed=6)
