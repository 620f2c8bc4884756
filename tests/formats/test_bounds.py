"""Deeply nested JSON and damaged archives are refused with the name of the file."""

from __future__ import annotations

import gzip
import warnings
from typing import TYPE_CHECKING

import pytest

from foundation_lab import Simulation, formats
from foundation_lab.errors import InvalidFile, InvalidRecording
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.recording import Recording
from tests.formats.samples import SPAN

if TYPE_CHECKING:
    from pathlib import Path

DEEP = "[" * 1_000_000 + "]" * 1_000_000  # Python 3.14 decodes as deep as its stack allows
DOCUMENTS = {
    "otlp": SPAN,
    "prometheus": '{"status":"success","data":{"resultType":"matrix","result":%s}}',
    "jaeger": '{"data":[{"traceID":"0a","spans":[{"tags":%s}]}]}',
    "chrome": '{"more":{"traceEvents":%s}}',
}


@pytest.mark.parametrize("name", DOCUMENTS)
def test_deeply_nested_telemetry_is_refused(tmp_path: Path, name: str) -> None:
    path = tmp_path / "deep.json"
    path.write_text(DOCUMENTS[name] % DEEP)
    with pytest.raises(InvalidFile, match=r"deep\.json.*nested too deeply.*limit"):
        formats.read(path)


@pytest.mark.parametrize("depth", [100, 250, 310, 490, 3_000, 50_000])
def test_deep_attribute_does_not_lose_other_lines(tmp_path: Path, depth: int) -> None:
    value = '{"arrayValue":{"values":[' * depth + "]}}" * depth
    path = tmp_path / "traces.jsonl"
    path.write_text((SPAN % "{}").replace("0b", "0c") + SPAN % value)
    with warnings.catch_warnings(action="ignore", category=formats.NotAllRead):
        recording = formats.read(path)
    assert recording.calls.height + len(recording.facts.unread) == 2


def test_deep_manifest_and_aggregates_are_neither_read_nor_replaced(tmp_path: Path) -> None:
    file = tmp_path / "manifest.json"
    file.write_text(f'{{"format_version": 1, "more": {DEEP}}}')
    for load, path in ((Recording.load, tmp_path), (Aggregates.load, file)):
        with pytest.raises(InvalidRecording, match=r"manifest\.json.*nested too deeply"):
            load(path)
    sim = Simulation(seed=1)
    for save, path in ((sim.recording.save, tmp_path), (sim.aggregates.save, file)):
        with pytest.raises(FileExistsError, match="will not be replaced"):
            save(path, force=True)


def test_truncated_archive_is_named(tmp_path: Path) -> None:
    path = tmp_path / "traces.jsonl.gz"
    path.write_bytes(gzip.compress((SPAN % "{}").encode())[:-20])
    with pytest.raises(InvalidFile, match=r"traces\.jsonl\.gz"):
        formats.read(path)
