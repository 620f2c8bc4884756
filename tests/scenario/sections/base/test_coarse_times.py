"""Arrival times from a coarse clock form no bursts, whichever way they reach a workload."""

import json
from datetime import UTC, datetime

import numpy as np
import pytest

from foundation_lab import lab
from foundation_lab.scenario.load import load_scenario
from foundation_lab.scenario.sections.base.coarse_times import coarse_tick, spread_of
from foundation_lab.scenario.sections.base.trace_files import read_times, read_trace

EPOCH = 1_700_000_040  # a whole minute


def rounded_down(tick, per_tick=20, ticks=20):
    exact = np.sort(np.random.default_rng(1).uniform(0, ticks, per_tick * ticks))
    return EPOCH + np.floor(exact) * tick


@pytest.mark.parametrize("tick", [3600, 60, 10, 1, 0.1, 0.01, 0.001])
def test_times_are_spread_over_their_whole_tick_in_their_order(tick):
    times = rounded_down(tick)
    offsets, found = spread_of(times)
    assert found == tick
    assert 0 <= offsets.min() < 0.05 * tick < 0.95 * tick < offsets.max() < tick
    assert (np.diff(times - EPOCH + offsets) > -1e-6).all()


@pytest.mark.parametrize(
    ("times", "tick"),
    [
        ([], None),
        ([0, 1, 2, 3], None),
        ([0, 0.12345, 0.12345], None),
        ([*range(99), 5], None),
        ([*range(97), 5, 6, 7], 1),
        ([0, 0.001, 0.001, 0.017], None),
        ([0, 0, 0.001, 0.001, 0.001], 0.001),
        ([0, 0, 10], 1),
        ([0, 0, 10, 20], 10),
    ],
)
def test_clock_is_coarse_only_if_many_times_are_equal_multiples_of_a_tick(times, tick):
    assert coarse_tick(np.array(times, dtype=float)) == tick


def test_short_table_keeps_its_equal_times(tmp_path):
    (tmp_path / "t.csv").write_text("time\n0\n0\n0\n5\n")
    assert read_times(tmp_path / "t.csv", "time", "column") == [0, 0, 0, 5]


def test_keys_stay_with_their_rows_and_the_first_arrival_is_at_0(tmp_path):
    rows = "".join(f"{3 - n // 10},{n}\n" for n in range(40))
    (tmp_path / "t.csv").write_text(f"time,key\n{rows}")
    found = sorted(read_trace(tmp_path / "t.csv", "time", "key"))
    assert found[0] == (0, "30")
    assert [int(key) for _, key in found[:12]] == [*range(30, 40), 20, 21]


def access_log(times):
    durations = np.random.default_rng(2).exponential(0.01, len(times))
    return "".join(
        f'::1 - - [{datetime.fromtimestamp(time, UTC):%d/%b/%Y:%H:%M:%S} +0000] "GET / HTTP/1.1" '
        f"200 1 {duration:.3f}\n"
        for time, duration in zip(times, durations, strict=True)
    )


@pytest.mark.parametrize(
    ("workload", "resolution"),
    [
        ({"kind": "replay", "recording": "access.log", "service_times": False}, "whole seconds"),
        ({"kind": "replay", "recording": "minutes.csv", "service_times": False}, "whole minutes"),
        ({"kind": "replay", "recording": "mixed.csv", "service_times": False}, "whole seconds"),
        ({"kind": "trace_replay", "file": "times.csv"}, "whole seconds"),
        ({"arrivals": {"kind": "file", "file": "times.csv", "holds": "timestamps"}}, "seconds"),
        ({"arrivals": {"kind": "bootstrap", "file": "times.csv"}}, "whole seconds"),
        ({"arrivals": {"kind": "bootstrap", "file": "gaps.csv", "holds": "gaps"}}, "whole seconds"),
    ],
)
def test_light_load_from_a_coarse_clock_does_not_wait(tmp_path, workload, resolution):
    seconds, head = rounded_down(1), "start,duration_ms,service\n"
    files = {
        "access.log": access_log(seconds),
        "times.csv": "timestamp\n" + "".join(f"{each:.0f}\n" for each in seconds),
        "gaps.csv": "gap\n" + "".join(f"{each:.0f}\n" for each in np.diff(seconds)),
        "minutes.csv": head + "".join(f"{each:.0f},7,web\n" for each in rounded_down(60)),
        "mixed.csv": f"{head}{EPOCH}.1234,7,api\n" + "".join(f"{s:.0f},7,web\n" for s in seconds),
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    data = {"name": "day", "description": "A day.", "seed": 1, "horizon": 20}
    data["services"] = {"db": {"kind": "backend", "concurrency": 1, "service_time": 0.01}}
    data["workloads"] = {"web": {**workload, "call": ["db"]}}
    (tmp_path / "day.yaml").write_text(json.dumps(data))

    notes = []
    served = lab.run(load_scenario(tmp_path / "day.yaml", note=notes.append))
    # M/D/1 at 20 % waits 1.25 ms on average; bursts of 20 requests would wait 95 ms.
    assert served.frame("backend.served")["wait"].mean() < 0.003
    assert f"{resolution}, so arrivals were spread within them" in notes[0]

    keys = data["workloads"]["web"]
    keys.get("arrivals", keys)["spread"] = False
    (tmp_path / "day.yaml").write_text(json.dumps(data))
    assert lab.run(tmp_path / "day.yaml").frame("backend.served")["wait"].mean() > 0.05


def test_spread_arrivals_stay_within_a_period_that_fits_the_recorded_times(tmp_path):
    (tmp_path / "t.csv").write_text("time\n" + "".join(f"{n // 10}\n" for n in range(40)))

    def last(period):
        return max(time for time, _ in read_trace(tmp_path / "t.csv", "time", None, period=period))

    assert last(3) < 3 < last(None) == last(4) == last(2)  # a period of 2 is refused later
