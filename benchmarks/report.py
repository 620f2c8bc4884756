"""The report: runs every benchmark, each in a process of its own, and writes `results.md`.

When only some are asked for, nothing is written unless `--output` says where.

    python benchmarks/report.py [PROGRAM ...]
"""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from machine import machine
from row import VERDICTS, Row, as_lines, as_markdown, missed_targets

HERE = Path(__file__).parent
PROGRAMS = (
    "queues",
    "recorded_queue",
    "emission",
    "application",
    "hour",
    "services",
    "messages",
    "observation",
    "alerts",
    "day",
    "sleeps",
    "one_test",
    "traces",
    "learning",
    "imports",
    "command",
    "draws",
    "whole_study",
    "clients",
    "large_study",
    "memory",
    "assertions",
    "instructions",
)

HEAD = """\
`make bench` generates this page, which lists the measurements that have a target. Run
`python benchmarks/NAME.py` for all measurements of one benchmark; its docstring has the method.

Each benchmark alternates between this package and a baseline that computes the same results. Times
are median CPU times over several rounds. `ratio` is baseline / ours, so **higher is better.**
`spread` is the uncertainty of that ratio across rounds, and is empty for a single measurement. A
target is missed only if the whole spread falls short of it.
"""


def main() -> None:
    """Run the programs, print their rows, and write the file."""
    parser = argparse.ArgumentParser(description="Run the benchmarks and write their results.")
    parser.add_argument("programs", nargs="*", metavar="PROGRAM", help=", ".join(PROGRAMS))
    parser.add_argument("--rounds", type=int, help="rounds of each; by default its own number")
    parser.add_argument("--scale", type=float, default=1.0, help="what sizes are multiplied by")
    parser.add_argument("--output", type=Path, help="the file to write")
    given = parser.parse_args()
    unknown = [name for name in given.programs if name not in PROGRAMS]
    if unknown:
        parser.error(f"there is no benchmark {unknown[0]!r}; there are {', '.join(PROGRAMS)}")
    with_bar, failed = {}, []
    for name in given.programs or PROGRAMS:
        began = time.perf_counter()
        measured = _run(name, given.rounds, given.scale)
        if measured is None:
            failed.append(name)
            continue
        title, rows = measured
        title += f" ({time.perf_counter() - began:.0f} s)"
        print("\n".join([title, *(f"  {line}" for line in as_lines(rows))]), flush=True)
        with_bar[f"[{name}]({name}.py)"] = [row for row in rows if row.has_bar]
    targets = [row for rows in with_bar.values() for row in rows]
    met = _summary(targets)
    print(met)
    output = given.output or (None if given.programs else HERE / "results.md")
    if output is not None:
        lines = ["# Benchmarks", "", HEAD, machine(), "", met, "", *as_markdown(with_bar), ""]
        if missed := missed_targets(targets):
            lines += ["## Why targets are missed", "", *missed, ""]
        output.write_text("\n".join(lines), encoding="utf-8")
        print(output)
    if failed:
        raise SystemExit(f"these programs failed, and are left out: {', '.join(failed)}")


def _run(name: str, rounds: int | None, scale: float) -> tuple[str, list[Row]] | None:
    """Run one program; return its title and its rows, or ``None`` if it fails."""
    arguments = [] if rounds is None else [str(rounds)]
    command = [sys.executable, str(HERE / f"{name}.py"), *arguments, f"--scale={scale}", "--json"]
    done = subprocess.run(  # noqa: S603  (a program of this folder)
        command, stdout=subprocess.PIPE, text=True, check=False
    )
    if done.returncode:
        return None
    document: dict[str, Any] = json.loads(done.stdout)
    title = document["about"].partition("\n")[0].rstrip(".")
    return title, [Row(**row) for row in document["rows"]]


def _summary(rows: list[Row]) -> str:
    verdicts = [row.verdict for row in rows]
    counts = [f"{verdicts.count(each)} {each}" for each in VERDICTS if each in verdicts]
    return f"{len(rows)} targets: {', '.join(counts)}."


if __name__ == "__main__":
    main()
