"""Processes forked after polars has started its threads. Seed 21."""

import multiprocessing
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
PROGRAM = """
import multiprocessing
from concurrent.futures import ProcessPoolExecutor
from foundation_lab.scenario.load import load_scenario
from tests.recording.models import busy

def traffic(table):
    load_scenario("traffic.yaml", overrides=[f"workloads.web.arrivals.file={table}"])

def events(seed):
    return len(busy(seed=seed, steps=2).recording)

def rows(seed):
    return busy(seed=seed, steps=2).recording.events.height

def start_threads():
    busy(seed=3, steps=2).recording.events.group_by("event").len()

if __name__ == "__main__":
    PREPARED
    with ProcessPoolExecutor(1, mp_context=multiprocessing.get_context("METHOD")) as pool:
        print(list(pool.map(events, [1, 2])))
        for compute, argument in ((rows, 1), (traffic, "traffic.csv")):
            try:
                print(pool.submit(compute, argument).result())
            except RuntimeError as error:
                print(error)
"""

pytestmark = pytest.mark.skipif(
    "fork" not in multiprocessing.get_all_start_methods() or not Path("/proc/self/task").exists(),
    reason="processes are not forked here",
)


def printed(tmp_path: Path, method: str, prepared: str) -> list[str]:
    (tmp_path / "traffic.csv").write_text(
        "timestamp,value\n2026-03-01T00:00:00,10\n2026-03-01T00:05:00,20\n"
    )
    (tmp_path / "traffic.yaml").write_text(
        "name: shop\ndescription: Is it open?\nseed: 7\nhorizon: 60\n"
        "services: {db: {kind: backend, service_time: 0.1}}\n"
        "workloads: {web: {arrivals: {kind: file, file: traffic.csv, holds: counts}, call: [db]}}\n"
    )
    program = tmp_path / "program.py"
    program.write_text(PROGRAM.replace("METHOD", method).replace("PREPARED", prepared))
    done = subprocess.run(
        [sys.executable, program],
        cwd=tmp_path,
        env={"PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=True,
        timeout=100,
    )
    return done.stdout.splitlines()


def test_frames_raise_in_a_forked_process_without_polars_threads(tmp_path: Path) -> None:
    counted, *refused = printed(tmp_path, "fork", "start_threads()")
    assert counted == "[20, 20]"
    assert len(refused) == 2
    for message in refused:
        assert "it was forked after polars had started its threads" in message
        assert "mp_context=multiprocessing.get_context('spawn')" in message


@pytest.mark.parametrize(
    ("method", "prepared"), [("spawn", "start_threads()"), ("fork", "events(3)")]
)
def test_frames_can_be_read_where_polars_has_its_threads(
    method: str, prepared: str, tmp_path: Path
) -> None:
    assert printed(tmp_path, method, prepared) == ["[20, 20]", "20", "None"]
