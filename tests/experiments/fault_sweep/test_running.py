"""What a fault sweep tries, how it runs, and what it shows."""

import gc
import pickle
import warnings
from concurrent.futures import ThreadPoolExecutor

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.agents import Network
from foundation_lab.errors import InvalidFile, InvalidRecording, RunInterrupted
from foundation_lab.experiments.fault_sweep.cells import MeasuredTime
from foundation_lab.experiments.sweep.experiment import Experiment
from tests.experiments.fault_sweep.models import bank, gate_of, kiosk, shop, swept

ERRORS = {"at_most": {"error_rate": 0.02}}
CRASH = fl.Crash(service="db")


@pytest.fixture(scope="module")
def found():
    return swept(kiosk, durations=[0.1, 2], overrides={"timeout": 5}, **ERRORS)


def test_each_component_but_policies_gets_each_fault_that_it_accepts(found):
    kinds = "crash", "pause", "slow_down", "partition"
    cells = {(name, kind) for name in ("db", "api") for kind in kinds} | {("web", "load_step")}
    assert sorted(found.frame.select("target", "fault").rows()) == sorted(cells)
    assert found.frame.filter(fault="slow_down")["parameters"].to_list() == ["factor=10"] * 2
    assert found.frame["start"].unique().to_list() == [10]


def test_rows_begin_with_the_worst_verdict_and_the_shortest_duration():
    faults = (
        fl.Pause(service="db"),
        CRASH,
        fl.Partition(service="db"),
        fl.Outage(service="db", duration=1.5),
    )
    frame = swept(kiosk, *faults, durations=[1, 2], **ERRORS).frame
    assert frame.select("fault", "breaks_at").rows() == [
        ("partition", 1),
        ("outage", 1.5),
        ("crash", 2),
        ("pause", None),
    ]
    assert (
        frame.row(-1, named=True).items()
        >= {"missed": None, "test": None, "failed_seeds": 0}.items()
    )


def test_faults_with_their_own_length():
    def cached(seed=1):
        sim = fl.Simulation(seed)
        db, cache = fl.Backend(sim, "db", service_time=0.1), fl.Cache(sim, "cache", ttl=999)
        cache.put("tea", 3)
        fl.Workload(sim, "web", fl.constant_rate(2), lambda: cache.call(db.request, key="tea"))
        return sim

    faults = fl.CacheFlush(), fl.Crash(service="cache", down_for=3)
    found = swept(cached, *faults, at_most={"max": 0.05})
    assert found.frame.select("fault", "breaks_at").rows() == [("cache_flush", 0), ("crash", 3)]
    assert found.recording(1).faults["end"].item() == 13


@pytest.mark.parametrize(
    ("timing", "start", "shortest", "longest"),
    [
        (MeasuredTime(0, 120), 20, 0.1, 20),
        (MeasuredTime(0, 1), 0.2, 0.005, 0.2),
        (MeasuredTime(100, 3700), 700, 0.1, 500),
    ],
)
def test_default_times(timing, start, shortest, longest):
    durations = timing.durations(None)
    assert (timing.start, durations[0], durations[-1]) == (start, shortest, longest)


def test_faults_start_after_the_warm_up():
    found = swept(kiosk, CRASH, durations=["2s"], warm_up=30, until=90, **ERRORS)
    assert found.frame.select("start", "breaks_at").row(0) == (40, 2)
    assert "warm_up=30" in found.frame["test"].item()
    assert not gate_of(found, kiosk=kiosk)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"until": None}, "end time"),
        ({"durations": [35.5]}, "no time to recover"),
        ({"durations": [0]}, "positive"),
        ({"faults": [fl.CacheFlush()]}, "Nothing in the model"),
        ({"faults": [fl.Pause(service="bd")]}, "'db'"),
        ({"faults": False}, "not a fault"),
        ({"at_most": {"wbe.p99": 1}}, "web.p99"),
        ({"worker": 1}, "workers"),
    ],
)
def test_wrong_arguments(options, message):
    with pytest.raises((ValueError, TypeError), match=message):
        lab.fault_sweep(kiosk, **{"until": 60, "workers": 0, "progress": False} | options)


def test_model_with_its_own_switch_for_faults():
    def switched(seed=1, *, faults=True):
        return kiosk(seed) if faults else shop(seed)

    with pytest.raises(ValueError, match="overrides"):
        swept(switched, at_most={"error_rate": 0.5})
    found = swept(
        switched, fl.Crash(service="mail"), durations=[2], overrides={"faults": False}, **ERRORS
    )
    assert not gate_of(found, switched=switched)


def test_scenario_with_a_variant_and_a_recording_of_it():
    options = {"at_most": {"error_rate": 0.1}, "durations": [2], "until": 12}
    slower = ["workloads.clients.arrivals.rate=10"]
    found = swept("retry_storm", CRASH, variant="two_attempts", overrides=slower, **options)
    assert found.recording(0).parameters["services.client_retry.max_attempts"] == 2
    assert not gate_of(found)
    run = lab.run("retry_storm", variant="two_attempts", overrides=slower, until=12)
    again = swept(run, CRASH, **options)
    assert again.recording(0).digest == found.recording(0).digest
    assert not gate_of(again, run=run)


def test_executor_gives_the_same_rows_and_runs(found):
    with ThreadPoolExecutor(2) as executor:
        other = swept(
            kiosk,
            durations=[0.1, 2],
            overrides={"timeout": 5},
            executor=executor,
            workers=None,
            **ERRORS,
        )
    assert other.frame.equals(found.frame)
    assert other.runs == found.runs


def test_second_search_reuses_the_saved_runs(tmp_path):
    calls = []
    options = {"durations": [1, 2], "out": tmp_path, "progress": lambda *each: calls.append(each)}
    first = swept(kiosk, CRASH, **options, **ERRORS)
    assert calls[-1] == (first.runs, first.runs)
    calls.clear()
    assert swept(kiosk, CRASH, **options, **ERRORS).frame.equals(first.frame)
    assert not calls


def test_long_search_states_its_size_and_keeps_its_rows_after_ctrl_c(capsys, monkeypatch):
    made = []

    def impatient(seed=1):
        made.append(seed)
        if len(made) > stop_after:
            raise KeyboardInterrupt
        return kiosk(seed, timeout=5)

    stop_after = 1
    with pytest.warns(RunInterrupted):
        nothing = swept(impatient, seeds=2, progress=True, **ERRORS)
    assert "9 faults with 2 seeds takes 18 runs" in capsys.readouterr().err
    assert (len(nothing.frame), nothing.interrupted, bool(nothing)) == (0, True, False)
    assert nothing.plot().layout.title.text

    made.clear()
    stop_after = 3 + 9  # the build, two runs without a fault, and the longest of each fault
    with pytest.warns(RunInterrupted):
        some = swept(impatient, durations=[0.1, 2], **ERRORS)
    assert set(some.frame["verdict"]) == {"tolerated"}
    assert not some
    assert f"{9 - len(some.frame)} faults undecided" in some.cautions[0]
    assert "very" not in some.headline


def test_chart_has_a_bar_for_each_fault_with_its_verdicts(found):
    rows = {bars.name: set(bars.y) for bars in found.plot().data}
    assert "db crash" in rows["limit missed"]
    assert "db pause" in rows["tolerated"] - rows["limit missed"]
    assert len(set.union(*rows.values())) == len(found.frame)
    hung = swept(
        kiosk, fl.Partition(service="db"), durations=[0.1, 1], at_most={"error_rate": 0.001}
    )
    assert [(bars.name, *bars.labels) for bars in hung._chart().marks] == [
        ("limit missed", "from 100 ms"),
        ("not recovered", "from 1 s"),
    ]


def test_display_has_the_test_the_limits_and_only_the_broken_rows(found):
    assert found.frame["test"][0] in str(found)
    assert "error rate ≤ 2 %" in str(found)
    assert (
        len(found._card.table.displayed_rows) == len(found.frame.filter(verdict="limit missed")) > 0
    )
    assert found._card.table.layout().rows[0] == [
        "db crash",
        "limit missed",
        "2 s",
        "1 of 1",
        "web.error_rate",
    ]


def test_result_can_be_pickled(found):
    copy = pickle.loads(pickle.dumps(found))
    assert copy.frame.equals(found.frame)
    assert copy.recording(-1).digest == found.recording(len(found.frame) - 1).digest
    with pytest.raises(IndexError):
        found.recording(len(found.frame))


def test_secret_reaches_no_output(tmp_path):
    def keyed(seed=1, api_key=""):
        return kiosk(seed)

    found = swept(keyed, CRASH, durations=[2], overrides={"api_key": "hunter2hunter2"}, **ERRORS)
    page = found.report(tmp_path / "faults.html").read_text("utf-8")
    assert "hunter2" not in str(found) + str(found.frame.rows()) + page


def test_recording_of_a_changed_model_is_refused():
    service_times = [0.01]
    found = swept(
        lambda seed: kiosk(seed, service_time=service_times[0]), CRASH, durations=[2], **ERRORS
    )
    service_times[0] = 0.02
    with pytest.raises(InvalidRecording):
        found.recording(0)


def test_simulation_that_is_only_built_leaves_no_warning():
    def workers(seed=1):
        sim = bank(seed)

        async def work(mailbox):
            async for message in mailbox:
                mailbox.reply(message)

        Network(sim).mailbox("ada", main=work)
        return sim

    with warnings.catch_warnings(record=True, action="always") as caught:
        assert "ada" in swept(workers, fl.Crash(), durations=[1]).frame["target"]
        with pytest.raises(ValueError, match="no such component"):
            lab.run(workers, until=1, inject=[fl.Crash(service="nobody")])
        gc.collect()
    assert [str(each.message) for each in caught] == []


def test_targets_limit_the_cells():
    found = swept(kiosk, durations=[0.1], targets=["web", "db"], overrides={"timeout": 5}, **ERRORS)
    assert dict(found.frame["target"].value_counts().rows()) == {"db": 4, "web": 1}


def test_ctrl_c_within_a_round_keeps_its_decided_rows_and_names_the_others():
    def ctrl_c(done, total):
        if done == 2 + 2:
            raise KeyboardInterrupt

    faults = fl.Pause(service="db"), CRASH, fl.Pause(service="api")
    with pytest.warns(RunInterrupted):
        found = swept(kiosk, *faults, durations=[2], progress=ctrl_c, **ERRORS)
    assert found.frame["verdict"].to_list() == ["limit missed", "tolerated"]
    assert found.headline.startswith("Partial result of an interrupted search, with 2 of 3 faults")
    assert found.cautions == ["The interruption left 1 fault undecided: `api` pause."]


def test_total_of_the_progress_never_grows():
    calls = []
    options = {"durations": [0.1, 1, 2], "pairs": True, **ERRORS}
    faults = CRASH, fl.Partition(service="db")
    found = swept(kiosk, *faults, progress=lambda *each: calls.append(each), **options)
    totals = [total for _, total in calls]
    assert totals == sorted(totals, reverse=True)
    assert all(done < total for done, total in calls[:-1])
    assert calls[-1] == (found.runs, found.runs)


@pytest.mark.parametrize("has_results", [False, True])
def test_folder_is_not_loaded_as_a_plain_sweep(tmp_path, monkeypatch, has_results):
    if has_results:  # as up to 0.10.0
        always = property(lambda _: True, lambda *_: None)
        monkeypatch.setattr(Experiment, "saves_results", always, raising=False)
    swept(kiosk, CRASH, durations=[2], out=tmp_path, **ERRORS)
    assert (tmp_path / "last_results.json").exists() == has_results
    with pytest.raises(InvalidFile, match="runs of a fault sweep"):
        lab.load(tmp_path)


def test_recording_of_a_row_has_the_warm_up_of_the_sweep():
    options = {"until": 12, "warm_up": 2, "seeds": 1, "workers": 0, "durations": [1]}
    found = lab.fault_sweep("first_run", faults=[fl.Pause()], at_most={"p99": "1s"}, **options)
    assert found.recording(0).facts.warm_up == 2
