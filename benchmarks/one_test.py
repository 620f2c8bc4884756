"""A run of pytest with one asynchronous test that sleeps, beside the same with looptime.

Each candidate is a new process with pytest-asyncio and one further plugin. The time is that of the
whole process, so it is mostly that of imports. Further rows show what each further test adds.
looptime changes only the clock of the event loop; here `time`, threads and sockets follow it, too.
`make bench` installs it into `build/peers`, where it cannot take part in the project's tests.

    python benchmarks/one_test.py [ROUNDS] [FURTHER_TESTS]
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from pathlib import Path

import program
from row import Row
from timing import Times

BAR = 1 / 2
PEERS = Path(__file__).parents[1] / "build" / "peers"

TESTS = """
import asyncio
import pytest

@pytest.mark.asyncio
@pytest.mark.parametrize("number", range({count}))
async def test_sleep(number{fixture}):
    loop = asyncio.get_running_loop()
    began = loop.time()
    await asyncio.sleep(3600)
    assert loop.time() - began >= 3599
"""

WAYS = {
    "the virtual_time fixture": (", virtual_time", ["-p", "foundation_lab"]),
    "--lab-virtual": ("", ["-p", "foundation_lab", "--lab-virtual"]),
    "looptime": ("", ["-p", "looptime_plugin", "--looptime"]),
}
"""The further argument of the test, and the options of pytest."""


def cpu_seconds(way: str, count: int, folder: Path) -> float:
    """Run some tests in a new process, and return its CPU time."""
    fixture, options = WAYS[way]
    (folder / "test_sleep.py").write_text(TESTS.format(count=count, fixture=fixture), "utf-8")
    command = [sys.executable, "-m", "pytest", "-p", "asyncio", *options]
    variables = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTHONPATH": str(PEERS)}
    variables.pop("PYTHONDONTWRITEBYTECODE", None)  # an installation has its bytecode
    before = os.times()
    subprocess.run(command, cwd=folder, env=variables, capture_output=True, check=True)  # noqa: S603  (our own command)
    after = os.times()
    return sum(after[2:4]) - sum(before[2:4])  # of children, as user and in the system


def measure(rounds: int, size: int) -> list[Row]:
    """Return rows for one test and for each further one."""
    if not (PEERS / "looptime").is_dir() or sys.platform == "win32":
        note = "needs looptime in build/peers, and the CPU time of child processes"
        return [Row(what="one test with a sleep", unit="s", ours=None, at_least=BAR, note=note)]
    first: dict[str, list[float]] = {way: [] for way in WAYS}
    further: dict[str, list[float]] = {way: [] for way in WAYS}
    with tempfile.TemporaryDirectory() as name:
        for way in WAYS:
            cpu_seconds(way, 1, Path(name))  # warms the caches
        for number in range(rounds):
            for way in list(WAYS)[:: -1 if number % 2 else 1]:
                first[way].append(cpu_seconds(way, 1, Path(name)))
                of_all = cpu_seconds(way, 1 + size, Path(name))
                further[way].append((of_all - first[way][-1]) / size * 1000)
    return [
        Row(
            what=f"{what}, with {way}",
            unit=unit,
            ours=times[way],
            theirs=times["looptime"],
            spread=times.spread(way, "looptime"),
            beside="looptime",
            at_least=bar,
        )
        for what, unit, times, bar in (
            ("one test with a sleep", "s", Times(first), BAR),
            ("each further test", "ms", Times(further), None),
        )
        for way in WAYS
        if way != "looptime"
    ]


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=5, size=100)
