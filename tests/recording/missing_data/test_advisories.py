"""An advisory is displayed with every result and in its report, but is never a caution."""

import html
import pickle
import random

import pytest
import simpy

from foundation_lab import lab
from foundation_lab.recording.missing_data import advisories
from tests.reporting.pages import sheets

MARKER = "advice that breaks nothing"
HERE = {"until": 400, "workers": 0, "seeds": 3}
LIMIT = {"customer.p50": 1000}


def kiosk(seed=1, longest_queue=2):
    env, draw = simpy.Environment(), random.Random(seed)
    till = simpy.Resource(env)

    def customer():
        if len(till.queue) < longest_queue:
            with till.request() as turn:
                yield turn
                yield env.timeout(draw.expovariate(1 / 3))

    def arrivals():
        while True:
            yield env.timeout(draw.expovariate(1 / 4))
            env.process(customer())

    env.process(arrivals())
    return env


def run(**overrides):
    return lab.run(kiosk, until=400, overrides=overrides)


def sweep():
    return lab.sweep(kiosk, {"longest_queue": [1, 2]}, at_most=LIMIT, **HERE)


def log(seed):
    draw = random.Random(seed)
    rows = (f"{number},{draw.expovariate(10)},200\n" for number in range(200))
    with open(f"{seed}.csv", "w", encoding="utf-8") as file:  # noqa: PTH123
        file.writelines(["time,duration_s,status\n", *rows])
    return lab.read(file.name, workers=0)


RESULTS = {
    "percentiles": lambda: lab.percentiles(run()),
    "trends": lambda: lab.trends(run()),
    "anomalies": lambda: lab.anomalies(run()),
    "correlations": lambda: lab.correlations(run()),
    "breakdown": lambda: lab.breakdown(run()),
    "histogram of two runs": lambda: lab.histogram({"a": run(), "b": run(longest_queue=1)}),
    "compare": lambda: lab.compare(run(), run(longest_queue=1)),
    "impact": lambda: lab.impact(lab.run("library_outage", until=130)),
    "sweep": sweep,
    "sweep without limits": lambda: lab.sweep(kiosk, **HERE),
    "percentiles of a sweep": lambda: lab.percentiles(sweep()),
    "compare of a sweep": lambda: lab.compare(sweep()),
    "best": lambda: sweep().best("customer.p50"),
    "find": lambda: lab.find(kiosk, "longest_queue", [1, 2], at_most=LIMIT, until=400, workers=0),
    "gate": lambda: lab.gate(kiosk, at_most=LIMIT, **HERE),
    "percentiles of a log": lambda: lab.percentiles(log(1)),
    "compare of logs": lambda: lab.compare(log(1), log(2)),
    "gate of a log": lambda: lab.gate(log(1), at_most={"p50": 1}),
}


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def advise(monkeypatch, *texts):
    monkeypatch.setattr(advisories, "_on_input", lambda *_: texts)


def reports_of(subject):
    """Return the text of a report in each format."""
    page, markdown, book = (lab.report(subject, f"report.{end}") for end in ("html", "md", "xlsx"))
    texts = [html.unescape(path.read_text(encoding="utf-8")) for path in (page, markdown)]
    return [text.lower() for text in (*texts, str(sheets(book)))]


@pytest.mark.parametrize("name", RESULTS)
def test_advisory_is_displayed_once_and_changes_no_caution(name, monkeypatch):
    advise(monkeypatch)
    without = RESULTS[name]()
    assert MARKER not in str(without).lower()
    advise(monkeypatch, MARKER)
    result = RESULTS[name]()
    assert list(result.cautions) == list(without.cautions)
    assert str(result).lower().count(MARKER) == 1
    assert result._repr_html_().lower().count(MARKER) == 1
    assert [MARKER in text for text in reports_of(result)] == [True] * 3


@pytest.mark.parametrize("make", [run, lambda: log(1)], ids=["model", "log"])
def test_run_and_its_report_display_an_advisory(make, monkeypatch):
    advise(monkeypatch, MARKER)
    recording = make()
    page, markdown, book = reports_of(recording)
    shown = [page, markdown, recording._repr_html_().lower()]
    assert [text.count(MARKER) for text in shown] == [1] * 3
    assert MARKER in book
    assert recording.facts.cautions == ()


def test_gate_passes_without_a_warning_and_its_summaries_display_an_advisory(monkeypatch):
    advise(monkeypatch, MARKER)
    gate = RESULTS["gate of a log"]()  # any warning is an error
    assert gate
    assert MARKER not in str(gate.notes).lower()
    assert MARKER in gate.markdown().lower()
    assert MARKER in gate.junit().lower()


def test_advisory_survives_saving_and_pickling(monkeypatch):
    advise(monkeypatch, MARKER)
    lab.sweep(kiosk, out="runs", **HERE)
    stored = pickle.dumps(lab.percentiles(run()))
    advise(monkeypatch)
    assert MARKER in str(lab.Results.load("runs")).lower()
    assert MARKER in str(pickle.loads(stored)).lower()
