"""Recordings that have only samples are stored by columns."""

import json
import subprocess
import sys

import pytest
from polars.testing import assert_frame_equal

from foundation_lab import formats
from foundation_lab.formats import reading
from foundation_lab.formats.assembly.recordings import recording_of

NOON = 1_790_000_000


def answer(path, series):
    result = [
        {"metric": labels, "values": [[NOON + at, str(value)] for at, value in points]}
        for labels, points in series
    ]
    path.write_text(json.dumps({"data": {"resultType": "matrix", "result": result}}))
    return path


@pytest.mark.parametrize("period", [{}, {"start": "2026-09-21T14:14", "end": "2026-09-21T14:16"}])
def test_recording_equals_that_of_rows(tmp_path, monkeypatch, period):
    times = range(0, 300, 15)
    series = [
        ({"__name__": "up", "job": "b"}, [(at, "NaN" if at == 60 else 1) for at in times]),
        ({"__name__": "depth"}, [(at + 0.123, at) for at in times[:8]]),
        ({"__name__": "up", "job": "a"}, [(at, 0) for at in times]),
    ]
    file = answer(tmp_path / "answer.json", series)
    by_columns = formats.read(file, **period)
    monkeypatch.setattr(reading, "recording_of_samples", recording_of)
    by_rows = formats.read(file, **period)
    assert (by_columns.digest, by_columns.facts) == (by_rows.digest, by_rows.facts)
    assert_frame_equal(by_columns.events, by_rows.events)
    for columns in (None, ["node"], ["labels", "time"]):
        assert_frame_equal(
            *(each.frame("metric.sample", columns) for each in (by_columns, by_rows))
        )


_MEASURE = """
import sys
from pathlib import Path
from foundation_lab import formats

def peak():
    return int(Path("/proc/self/status").read_text().partition("VmHWM:")[2].split()[0]) * 1024

formats.read(sys.argv[1])
before = peak()
count = len(formats.read(sys.argv[2]))
print((peak() - before) / count)
"""


@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_sample_takes_at_most_100_bytes(tmp_path):
    def file(count):
        points = [(15 * n, n) for n in range(10_000)]
        series = [({"__name__": "sent_total", "host": str(n)}, points) for n in range(count)]
        return answer(tmp_path / f"{count}.json", series)

    command = [sys.executable, "-c", _MEASURE, file(1), file(80)]
    assert float(subprocess.run(command, capture_output=True, check=True).stdout) <= 100
