"""The calls in every hint run as written, and none leads to an analysis that has a successor."""

import re

import pytest

import foundation_lab
from foundation_lab import Queue, analytics, lab
from foundation_lab._interface import suggestions
from foundation_lab.reporting import charts
from tests.lab.inputs import depot, depot_run

ARGUMENTS = r"\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)"
CALL = re.compile(rf"\b(?:(?:lab|analytics|charts|run|sim)\.\w+|\w+(?=\())(?:{ARGUMENTS}|\.\w+)*")
SUPERSEDED = re.compile(
    r"analytics\.(percentiles|histogram|tumbling|moving_average|trends?|anomalies|correlations"
    r"|red_metrics|change_points|what_changed)\b"
)
VALUES = {
    "window": "10s", "client": "web", "stream": "web", "queue": "labels", "service": "db",
    "protocol": "majority_vote", "outcome": "error", "by": "service",
}  # fmt: skip
HINTS = [
    *(text.format(subject="run") for text in suggestions._CALLS),
    *(text.format("slots") for text in suggestions._PARAMETERS.values()),
    *(text.format(VALUES.get(key, 3)) for (_, key), text in suggestions._OTHER_FUNCTIONS.items()),
    *(text.format(VALUES.get(key)) for key, text in suggestions._OTHER_SELECTIONS.items()),
]


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    return depot_run().save(tmp_path_factory.mktemp("hints") / "run")


@pytest.mark.parametrize("call", sorted({call for hint in HINTS for call in CALL.findall(hint)}))
def test_the_call_in_a_hint_runs(call, saved, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run, sim = depot_run(), depot()
    names = {name: getattr(foundation_lab, name) for name in ("ClosedLoop", "Consumer", "poisson")}
    names |= {"lab": lab, "analytics": analytics, "charts": charts, "sim": sim, "run": run}
    names |= {"other_run": depot_run(1), "your_function": depot, "value": 2, "start": 5, "end": 15}
    names |= {"folder": "new" if ".save(" in call else saved, "path": saved}
    names |= {"model": (lambda seed, slots: seed * slots) if "sweep" in call else depot}
    names |= {"request": run.requests["correlation_id"][0], "name": "new", "verdicts": None}
    names |= {"session_id": run.sessions["session_id"][0], "queue": Queue(sim, "spare")}
    names |= dict.fromkeys(["call", "handler"], lambda *_: sim.timeout(1))
    assert not SUPERSEDED.search(call)
    eval(call.replace("'name'", "'slots'"), names)


@pytest.mark.parametrize("owner", [depot_run, lambda: lab])
def test_no_guess_leads_to_an_older_analysis(owner):
    for name in (name for name in analytics.__all__ if SUPERSEDED.match(f"analytics.{name}")):
        for guess in (name, name[:-1]):
            if not hasattr(owner(), guess):
                with pytest.raises(AttributeError) as refusal:
                    getattr(owner(), guess)
                assert not SUPERSEDED.search(str(refusal.value))


@pytest.mark.parametrize("analysis", [lab.impact, lambda run: analytics.trend(run.requests)])
def test_the_hint_for_saving_a_result_is_no_dead_end(analysis, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    names = {"lab": lab, "run": depot_run(), "result": analysis(depot_run())}
    with pytest.raises(AttributeError) as refusal:
        names["result"].to_html()
    (call,) = CALL.findall(str(refusal.value))
    assert eval(call, names).is_file()
