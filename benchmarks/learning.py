"""Learning: the command beside the import of the same spans, and a learned model beside its source.

The spans are those of `traces.py`. The source is a written model of the same five services.

    python benchmarks/learning.py [ROUNDS] [SPANS]
"""

from __future__ import annotations

import json
import os
import statistics
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any

import program
from row import Row
from timing import Times, timed
from traces import SERVICES, TRACES_IN_LINE, write

from foundation_lab import lab
from foundation_lab.scenario.build import build
from foundation_lab.scenario.load import load_scenario

if TYPE_CHECKING:
    from foundation_lab.scenario.model import Scenario

LEARN_BAR = 2.0
"""How many times the CPU time and the memory of the import `learn` may take."""

RUN_BAR = 1.3
"""A guard against regression: the time of a learned model over that of the hand-written one."""

RUNS = 5
"""The runs of each model in a round; they are short."""

RATE = 30

SPANS_PER_SIMULATED = 10
"""The models serve this part of as many requests as there are spans."""


def cost_of(*arguments: str | Path) -> tuple[float, float]:
    """Return the CPU seconds and the peak megabytes of a command of foundation-lab."""
    command = [sys.executable, "-m", "foundation_lab.cli", *arguments, "--force"]
    silent = subprocess.DEVNULL
    with subprocess.Popen(command, stdout=silent, stderr=silent) as process:  # noqa: S603
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        message = f"foundation-lab {arguments[0]} failed"
        raise SystemExit(message)
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def written(horizon: float) -> dict[str, Any]:
    """Return a scenario in which the first service calls the others, one after the other."""
    work = {"work": {"kind": "lognormal", "median": 0.003, "sigma": 0.4}}
    entry, *others = SERVICES
    steps = {entry: [work, *(f"{each}.get" for each in others)]} | dict.fromkeys(others, work)
    return {
        "name": "written",
        "description": "How long does a run take?",
        "seed": 1,
        "horizon": horizon,
        "services": {
            name: {"kind": "server", "workers": 4, "endpoints": {"get": own}}
            for name, own in steps.items()
        },
        "workloads": {
            "users": {"arrivals": {"kind": "poisson", "rate": RATE}, "call": [f"{entry}.get"]}
        },
    }


def seconds_of_run(scenario: Scenario) -> float:
    """Return the CPU seconds of a simulation, without loading and building it."""
    sim = build(scenario)
    return timed(lambda: sim.run(until=scenario.horizon))[0]


def measure(rounds: int, size: int) -> list[Row]:
    """Return the rows of the command and of the run."""
    traces = max(size // len(SERVICES), TRACES_IN_LINE)
    measured = []
    with TemporaryDirectory() as name:
        folder = Path(name)
        spans, source = folder / "traces.jsonl", folder / "written.yaml"
        write(spans, traces)
        source.write_text(json.dumps(written(traces / SPANS_PER_SIMULATED / RATE)), "utf-8")
        scenarios = lab.learn(lab.run(source, progress=False)).scenario(), load_scenario(source)
        for _ in range(rounds):
            learning = cost_of("learn", spans, "--out", folder / "learned.yaml")
            importing = cost_of("import", spans, "--out", folder / "imported")
            measured.append((*learning, *importing))

    time, memory, import_time, import_memory = zip(*measured, strict=True)
    runs = [[*map(seconds_of_run, scenarios)] for _ in range(RUNS * rounds)]
    run, written_run = zip(*runs, strict=True)
    note = f"{traces * len(SERVICES):,} spans"
    rows = (
        ("foundation-lab learn", "s", time, import_time, "import", LEARN_BAR, note),
        ("peak memory", "MB", memory, import_memory, "import", LEARN_BAR, note),
        ("run a learned model", "s", run, written_run, "hand-written model", RUN_BAR, "exact form"),
    )
    return [
        Row(
            what=what,
            unit=unit,
            ours=statistics.median(ours),
            theirs=statistics.median(theirs),
            spread=Times({"ours": ours, "theirs": theirs}).spread("ours", "theirs"),
            beside=peer,
            at_least=1 / bar,
            note=on,
        )
        for what, unit, ours, theirs, peer, bar, on in rows
    ]


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=1, size=1_000_000)
