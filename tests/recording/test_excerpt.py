"""A period of a recording, and its calls as a lazy frame."""

import polars as pl
import pytest

from foundation_lab import formats, lab
from foundation_lab.errors import TooLarge
from foundation_lab.recording.calls import table as calls
from foundation_lab.recording.excerpt import between
from foundation_lab.recording.recording import Recording
from tests.formats import random_traces
from tests.formats.samples import write_lines


@pytest.fixture(scope="module")
def file(tmp_path_factory):
    lines = random_traces.otlp_lines(random_traces.random_spans(5, 100))
    return write_lines(tmp_path_factory.mktemp("traces") / "traces.jsonl", *lines)


@pytest.fixture(scope="module")
def saved(file):
    return Recording.load(formats.read(file).save(file.parent / "saved"))


def test_a_period_has_the_calls_of_an_import_of_that_period(file, saved):
    period = saved.between("12:00:20", "12:00:50")
    imported = formats.read(file, start="2026-03-02T12:00:20", end="2026-03-02T12:00:50")
    same = ["sequence", "service", "outcome", "duration", "correlation_id", "parent"]
    assert period.calls[same].equals(imported.calls[same])
    assert period.calls["start"].min() == period.horizon[0] == 20
    assert period.frame("call.finished")["attributes"].equals(
        imported.frame("call.finished")["attributes"]
    )


def test_a_period_keeps_its_beginning_when_it_is_saved(saved, tmp_path):
    assert Recording.load(saved.between(20, 50).save(tmp_path / "period")).horizon[0] == 20


def test_a_share_of_a_period_has_whole_traces_and_states_its_rate(saved):
    sample = between(saved, 0, 100, share=0.25)
    sizes, all_sizes = (
        dict(e.calls["correlation_id"].value_counts().rows()) for e in (sample, saved)
    )
    assert 15 < len(sizes) < 35
    assert sizes.items() <= all_sizes.items()
    assert "a sample of 1 trace in 4>" in repr(sample)


def test_a_period_of_a_run_has_the_requests_that_began_in_it():
    run = lab.run("first_run", until=3)
    requests = run.calls.filter(pl.col("start").is_between(1, 2), kind="client")
    own = run.between(1, 2).calls.filter(kind="client")
    assert own.drop("sequence").equals(requests.drop("sequence"))


def test_a_period_outside_the_recording_is_refused(saved):
    with pytest.raises(ValueError, match="which covers 2026-03-02 12:00:00"):
        saved.between(500)


def test_calls_that_do_not_fit_are_refused_but_can_be_read_lazily(file, monkeypatch):
    expected, recording = formats.read(file).calls, formats.read(file)
    monkeypatch.setattr(calls, "_BYTES", 1e7)
    monkeypatch.setattr(calls, "free_bytes", lambda: 1e9)
    with pytest.raises(TooLarge, match=r"1\.0 GB is available\. Use recording\.between"):
        _ = recording.calls
    assert recording.lazy_calls().collect(engine="streaming").equals(expected)
