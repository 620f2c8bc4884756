"""A gate judges a recording without a model as a single run."""

import pickle

import pytest

from foundation_lab import lab, telemetry
from foundation_lab.errors import DoubtfulResult, InvalidRecording
from tests.lab.inputs import depot, request_log


@pytest.fixture(scope="module")
def runs():
    with lab.record() as recorded:
        for number in range(40):
            with telemetry.span("upload") as upload:
                upload.set(outcome="ok" if number % 4 else "error")
    return recorded


@pytest.mark.parametrize(("limit", "is_met"), [("24%", False), ("25%", True)])
def test_limits_and_objectives_of_an_application(runs, limit, is_met):
    limits = {"upload.error_rate": limit}
    for verdicts in (
        lab.gate(runs, at_most=limits),
        lab.gate(runs[0].with_objectives(at_most=limits)),
    ):
        assert (bool(verdicts), verdicts.name, verdicts.cautions) == (is_met, "application", [])
        assert verdicts.frame.select("value", "met").rows() == [(0.25, is_met)]
        assert list(verdicts._card.table.layout().headings) == ["objective", "verdict", "observed"]
        assert repr(pickle.loads(pickle.dumps(verdicts))) == repr(verdicts)
    assert runs[0].facts.function is None


def test_a_log(tmp_path):
    request_log().to_csv(tmp_path / "access.csv", index=False)
    verdicts = lab.gate(tmp_path / "access.csv", at_most={"pay.error_rate": "1%"}, seeds=1)
    assert (verdicts.name, verdicts.frame["value"].to_list()) == ("access", [0.5])


@pytest.mark.parametrize("limits", [{"error_rate": "1%"}, {"pay.error_rate": "1%"}, {"failed": 0}])
def test_a_log_without_statuses_does_not_pass_a_limit_on_failures(tmp_path, limits):
    request_log().drop(columns="status").to_csv(tmp_path / "access.csv", index=False)
    verdicts = lab.gate(tmp_path / "access.csv", at_most=limits)
    assert (bool(verdicts), verdicts.frame["value"].to_list()) == (False, [None])
    assert "with_failures" in repr(verdicts)


def test_the_recording_of_a_simulation_keeps_its_seed():
    sim = depot(seed=7)
    sim.run(until=5)
    with pytest.warns(DoubtfulResult):  # its outage has not begun
        verdicts = lab.gate(sim.recording, at_most={"error_rate": "1%"}, each=True)
    assert set(verdicts.frame.select("seed", "met").rows()) == {(7, True)}


@pytest.mark.parametrize(
    "options", [{"seeds": 3}, {"seeds": [1]}, {"until": 5}, {"variant": "a"}, {"overrides": "a=1"}]
)
def test_options_that_need_a_model_are_refused(runs, options):
    with pytest.raises(InvalidRecording):
        lab.gate(runs, at_most={"p99": "1s"}, **options)


@pytest.mark.parametrize("options", [{}, {"each": True, "at_most": {"p99": "1s"}}])
def test_a_gate_that_cannot_check_anything_is_refused(runs, options):
    with pytest.raises(ValueError, match=r"at_(most|least)="):
        lab.gate(runs, **options)


def test_asserting_the_recording_itself_warns_if_that_hides_a_miss(runs, recwarn):
    missed = runs[0].with_objectives(at_most={"upload.error_rate": "1%"})
    assert runs[0].with_objectives(at_most={"upload.error_rate": "50%"})
    has_events = bool(missed)
    assert (has_events, len(recwarn)) == (True, 0)
    with pytest.warns(DoubtfulResult):
        assert missed


def test_a_period_of_a_simulation_is_refused_with_the_call_that_judges_it():
    run, limits = lab.run("first_run", until=4), {"p99": "1ms"}
    with pytest.raises(InvalidRecording, match="with_objectives"):
        lab.gate(run.between(1, 3), at_most=limits)
    assert not lab.gate(run.with_objectives(at_most=limits, start=1, until=3), seeds=1, workers=0)
