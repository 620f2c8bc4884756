"""Plain pytest fails a check that certainly could not have failed, and warns of other doubts."""

import pytest

from tests.testing.inner import run_pytest
from tests.testing.plugin.outcomes import failed_tests, named

pytest_plugins = ["pytester"]

AS_USUAL = "-Walways"  # the inner runs otherwise treat warnings as errors

CHECKS = """
import contextlib, enum, gc, threading
import pytest
from foundation_lab import Backend, Simulation, Workload, lab, telemetry, testing, timestamps
from foundation_lab.testing import never, sometimes

class Tier(enum.Enum):
    BASIC = "basic"

def lend(**fields):
    telemetry.emit("loan.refused", book=1, tier=Tier.BASIC, **fields)

def shop(sim):
    Workload(sim, "web", timestamps([1]), Backend(sim, "db", service_time=1).request)
    return sim

def test_certain_name(virtual_time, refute_event):
    with refute_event("loan.refsued"):
        lend()

def test_certain_value(sim, refute_event):
    with refute_event("request.finished", outcome="failure"):
        shop(sim)

def test_certain_text_for_an_enum(virtual_time, refute_event):
    with refute_event("loan.refused", tier="basic"):
        lend()

def test_certain_timeout(virtual_time, refute_event):
    with refute_event("loan.refused", timeout=10):
        lend()

def test_certain_timeout_of_a_count(assert_count):
    with assert_count("loan.refused", at_most=1, timeout="2s"):
        lend(), lend()

def test_certain_without_fixtures():
    sim = shop(Simulation())
    with testing.monitor(sim, never("request.finished")):
        pass

@pytest.mark.seeds(2)
def test_certain_with_seeds(virtual_time, refute_event):
    test_certain_name(virtual_time, refute_event)

def test_certain_in_a_thread_that_swallows_errors(virtual_time):
    def work():
        with contextlib.suppress(BaseException):
            assert never("loan.refused")
    threading.Thread(target=work).start()
    virtual_time.run(until=1)

def test_certain_block_that_is_never_entered(refute_event):
    refute_event("loan.refused")
    lend()

def test_certain_monitor_that_is_never_attached(sim, monitor):
    monitor(never("request.finished"))
    shop(sim).run()

def test_certain_empty_capture(capture_events):
    with capture_events("loan.opened") as opened:
        lend()
    assert opened

def test_certain_unread_verdict():
    testing.judge(lab.run(shop(Simulation()), until=5), never("request.finished"))

def test_certain_gate_without_assert():
    lab.gate(lab.run(shop(Simulation()), until=5), at_most={"p99": 0.5})

def test_certain_wait_that_was_over_before(sim, wait_for_service_ready):
    shop(sim)
    wait_for_service_ready("db", block=list)

def test_certain_single_run_for_sometimes(sim, monitor):
    with monitor(sometimes("request.finished", outcome="error")):
        shop(sim).run()

def test_certain_process_that_never_ran(sim):
    def check():
        yield 1
        assert False
    sim.process(check())

def test_certain_wait_that_never_ended(sim, assert_event):
    def check():
        yield from assert_event("loan.opened", within=60)
    sim.process(check())
    sim.run(until=1)

def test_certain_call_that_never_started(sim, refute_event):
    db = Backend(sim, "db", service_time=1)
    with refute_event(Backend.Served):
        db.request()

def test_unsure_thread_that_outlasts_the_block(refute_event):
    stop = threading.Event()
    thread = threading.Thread(target=stop.wait)
    with refute_event("loan.opened", within=0):
        thread.start()
        lend()
    stop.set()
    thread.join()

def test_unsure_timeout_of_an_absent_event(virtual_time, refute_event):
    with refute_event("loan.opened", timeout=10):
        lend()

def test_unsure_field_that_may_be_a_limit(virtual_time, refute_event):
    with refute_event("loan.refused", deadline=10):
        lend()

def test_unsure_part_of_a_message(virtual_time, refute_event):
    with refute_event("loan.refused", message="unpaid"):
        lend(message="unpaid fine")

def test_unsure_other_field(virtual_time, refute_event):
    with refute_event("loan.refused", tier_name="basic"):
        lend()

def test_unsure_event_named_after_a_span(virtual_time, refute_event):
    with refute_event("upload.failed"), contextlib.suppress(OSError), telemetry.span("upload"):
        raise OSError

def test_right_field_named_timeout(virtual_time, refute_event):
    with refute_event("loan.refused", timeout=10):
        lend(), lend(timeout=3)

def renew():
    telemetry.emit("loan.reused")
    with telemetry.span("loan.refuse"):
        pass

@pytest.mark.parametrize("name", ["loan.reused", "loan.refuse"])
def test_right_name_that_the_application_also_has(virtual_time, refute_event, name):
    with refute_event(name):
        lend()

def test_right_refutation(virtual_time, refute_event):
    with refute_event("loan.refused", book=2):
        lend()
"""


@pytest.mark.parametrize(
    "options", [[AS_USUAL], ["-Wignore"], ["-p", "no:warnings"]], ids=["shown", "ignored", "off"]
)
@pytest.mark.filterwarnings("ignore")  # without its own plugin, the inner run has these filters
def test_only_certain_doubts_fail_by_default(pytester, options):
    assert failed_tests(pytester, CHECKS, *options) == named(CHECKS, "certain")


def test_strict_mode_fails_the_other_doubts_too(pytester):
    doubted = named(CHECKS, "certain") | named(CHECKS, "unsure")
    assert failed_tests(pytester, CHECKS, AS_USUAL, "--lab-strict") == doubted


EXPECTATIONS = """
import gc, logging, unittest, warnings
import pytest
from foundation_lab import Simulation, testing
from foundation_lab.testing import VacuousWait, never

def doubt():
    assert never("loan.refused")

@pytest.fixture
def silenced():
    warnings.simplefilter("ignore")
    warnings.simplefilter("ignore", (UserWarning, FutureWarning))

@pytest.fixture
def logged():
    logging.captureWarnings(True)
    yield
    logging.captureWarnings(False)

@pytest.fixture
def named_in_a_fixture():
    warnings.filterwarnings("ignore", category=VacuousWait)

def test_warns():
    with pytest.warns(VacuousWait):
        doubt()

def test_recwarn(recwarn):
    doubt()

@pytest.mark.filterwarnings("error")
def test_raises():
    with pytest.raises(VacuousWait):
        doubt()

@pytest.mark.filterwarnings("ignore:.*only defines a property")
def test_marked_message():
    doubt()

@pytest.mark.filterwarnings(f"ignore:::{__name__}")
def test_marked_module():
    doubt()

@pytest.mark.filterwarnings("ignore")
def test_marked_blanket():
    doubt()

def test_own_filter():
    with warnings.catch_warnings(action="ignore"):
        doubt()

def test_filter_of_a_fixture(named_in_a_fixture):
    doubt()

def test_read_log(logged, caplog):
    doubt()

class TestCase(unittest.TestCase):
    def test_assert_warns(self):
        self.assertWarns(VacuousWait, doubt)

    def test_unexpected_in_a_class(self):
        doubt()

def test_unexpected_after_an_expected_one():
    test_warns()
    doubt()

def test_unexpected_behind_a_blanket(silenced):
    doubt()

def test_unexpected_in_the_log(logged):
    doubt()

@pytest.mark.filterwarnings("ignore:Something else", "ignore:::other", "ignore::FutureWarning")
@pytest.mark.filterwarnings(f"ignore:::{__name__}:1")
def test_unexpected_beside_other_filters():
    doubt()

left_over = []

def test_that_leaves_a_check_behind():
    left_over.append(testing.refute_event(Simulation(), "loan.refused"))

def test_that_happens_to_free_it():
    left_over.clear()
    gc.collect()
"""


def test_a_test_can_expect_a_certain_doubt_but_an_application_cannot_hide_it(pytester):
    failed = failed_tests(pytester, EXPECTATIONS, AS_USUAL)
    assert {name.rpartition(".")[2] for name in failed} == named(EXPECTATIONS, "unexpected")


def test_the_warnings_of_other_tests_are_left_alone(pytester):
    pytester.makepyfile(
        """
        import warnings

        def test_it():
            assert warnings.showwarning is warnings._showwarning_orig
            assert not [each for each in warnings.filters if "foundation" in each[2].__module__]
        """
    )
    run_pytest(pytester, inside=False).assert_outcomes(passed=1)


FRAMES = """
from foundation_lab import telemetry

def ship():
    telemetry.emit("parcel.shipped")

def test_it(events):
    telemetry.emit("parcel.skipped")
    {}
"""


@pytest.mark.parametrize(
    ("check", "errors"),
    [
        ('assert events.frame("parcel.skiped").is_empty()', 1),
        ('assert events.to_pandas("parcel.skiped").empty', 1),
        ('assert events.frame("parcel.shipped").is_empty()', 0),
        ('assert events.frame("invoice.sent").is_empty()', 0),
        ('name = "parcel.skimped"; events.frame(name); telemetry.emit(name)', 0),
    ],
)
def test_a_frame_of_a_misspelt_event_fails_its_test(pytester, check, errors):
    pytester.makepyfile(FRAMES.format(check))
    run_pytest(pytester, "-W", "default").assert_outcomes(passed=1, errors=errors)
