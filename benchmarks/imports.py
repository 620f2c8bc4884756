"""Imports: how long the package and its command take to start, beside polars.

Each is a process of its own, run after a first one that leaves compiled files behind, in turn with
the others. What is given is the median of CPU time (user and system). The packages that cost the
most are named where an import brings them in.

    python benchmarks/imports.py [ROUNDS]
"""

from __future__ import annotations

import resource
import shutil
import subprocess
import sys
from pathlib import Path

import program
from row import Row
from timing import Times

HEAVY = ("polars", "pandas", "plotly", "scipy", "pyarrow", "numpy")
BARS = {
    "import foundation_lab": 0.5,
    "import Simulation": 1.0,
    "foundation-lab --help": 1.0,
    "import lab": 1.7,
}
"""How many times the CPU time of importing polars each may take."""

_LIST_HEAVY = f"; import sys; print(*[name for name in {HEAVY} if name in sys.modules])"


def measure(rounds: int, size: int) -> list[Row]:  # noqa: ARG001  (a start has no size)
    """Return the rows of each way to start."""
    python = sys.executable
    commands = {
        "import foundation_lab": [python, "-c", "import foundation_lab"],
        "import Simulation": [python, "-c", "from foundation_lab import Simulation"],
        "foundation-lab --help": [*_command(), "--help"],
        "import lab": [python, "-c", "from foundation_lab import lab"],
        "import polars": [python, "-c", "import polars"],
    }
    taken: dict[str, list[float]] = {name: [] for name in commands}
    for command in commands.values():
        _start(command)
    for _ in range(rounds):
        for name, command in commands.items():
            taken[name].append(_start(command))
    cpu = Times(taken)
    rows = [
        Row(
            what=name,
            unit="s",
            ours=cpu[name],
            theirs=cpu["import polars"],
            spread=cpu.spread(name, "import polars"),
            beside="import polars",
            at_least=1 / bar,
        )
        for name, bar in BARS.items()
    ]
    rows += [_heavy("import foundation_lab"), _heavy("from foundation_lab import Simulation")]
    return rows


def _heavy(statement: str) -> Row:
    found = _output([sys.executable, "-c", statement + _LIST_HEAVY]).split()
    return Row(
        what=f"heavy packages after `{statement}`",
        unit="",
        ours=len(found),
        note=", ".join(found) or "none of " + ", ".join(HEAVY),
    )


def _command() -> list[str]:
    """Return how the command is started: by its script where that is installed."""
    beside = Path(sys.executable).with_name("foundation-lab")
    script = str(beside) if beside.exists() else shutil.which("foundation-lab")
    return [script] if script else [sys.executable, "-m", "foundation_lab.cli"]


def _start(command: list[str]) -> float:
    """Run a command to its end and return its CPU seconds."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    _output(command)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime - before.ru_utime + after.ru_stime - before.ru_stime


def _output(command: list[str]) -> str:
    return subprocess.run(  # noqa: S603  (Python and the command of this package)
        command, capture_output=True, text=True, check=True
    ).stdout


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=5, size=1)
