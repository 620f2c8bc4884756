"""The command: how the time and memory of `foundation-lab run` grow with the length of a run.

Each command runs once, in a process of its own. The memory is the most that a process ever held;
with `--row-limit`, a run that is four times as long must not need much more of it. The long run,
with summary and report, has ten million events; its CPU time for each virtual hour stands beside
that of a run of one hour.

    python benchmarks/command.py [ROUNDS] [SECONDS]
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from pathlib import Path

import program
from footprint import MEGABYTE
from row import Row

SCENARIO = Path(__file__).parent.parent / "scenarios" / "first_run.yaml"

LONG = 6.25
"""The length of the long run as a multiple of the size."""

ROW_LIMIT = 50_000
MEMORY_BAR = 1.2
"""How many times the memory a run with a row limit may hold if it is four times as long."""


def measure(rounds: int, size: int) -> list[Row]:  # noqa: ARG001  (each command runs once)
    """Return the rows of a scenario of `size` virtual seconds."""
    run = ["run", str(SCENARIO)]
    with_report, megabytes = _finish([*run, f"--until={size}"])
    long_seconds, long_megabytes = _finish([*run, f"--until={LONG * size}"])
    limited, brief = [*run, "--no-report", "--quiet", f"--row-limit={ROW_LIMIT}"], size / 4
    short, long = (_finish([*limited, f"--until={until}"])[1] for until in (brief, 4 * brief))
    return [
        Row(
            what=f"run of {LONG * size:g} s, time per {size} s",
            unit="s",
            ours=long_seconds / LONG,
            theirs=with_report,
            beside=f"run of {size} s",
            at_least=1.0,
        ),
        Row(
            what=f"run of {LONG * size:g} s, memory per {size} s",
            unit="MB",
            ours=long_megabytes / LONG,
            theirs=megabytes,
            beside=f"run of {size} s",
            at_least=1.0,
            note="with summary and report",
        ),
        Row(
            what=f"run with a row limit, {4 * brief:g} s",
            unit="MB",
            ours=long,
            theirs=short,
            beside=f"{brief:g} s",
            at_least=1 / MEMORY_BAR,
            note=f"row limit {ROW_LIMIT:,}",
        ),
    ]


def _finish(arguments: list[str]) -> tuple[float, float]:
    """Run the command to its end; return its CPU seconds and the megabytes it held at most."""
    with tempfile.TemporaryDirectory() as folder:
        process = subprocess.Popen(  # noqa: S603  (the command of this package)
            [sys.executable, "-m", "foundation_lab.cli", *arguments],
            cwd=folder,
            stdout=subprocess.DEVNULL,
        )
        _, status, used = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        message = f"{' '.join(arguments)} ended with exit code {process.returncode}"
        raise SystemExit(message)
    most = used.ru_maxrss * (1 if sys.platform == "darwin" else 1024)
    return used.ru_utime + used.ru_stime, most / MEGABYTE


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=1, size=3600)
