"""Search and report: what they add to the CPU time of `foundation-lab import --no-report`.

The access log covers a day, with ten minutes of failures and an hour of slow requests. The spans
are half as many as its lines; they are those of `traces.py`, with a service that fails for a while.
Each import is a process of its own, and its workers count.

    python benchmarks/import_report.py [ROUNDS] [LINES]
"""

from __future__ import annotations

import resource
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
import polars as pl
import program
import traces
from row import Row
from timing import Times

BAR = 0.5
"""The share of the import's own time that may be added."""

REASON = (
    "A report makes several times as many passes over the calls as the import. For the log, "
    "incident detection takes a third of the total time, the request lists a fifth, and the "
    "summary a twelfth. No single step takes more than a tenth, so only sampling could meet the "
    "target, and that would miss short incidents. Pass `--no-report` to skip the report."
)

HOUR, DAY = 3_600, 86_400
MIDNIGHT = 1_772_409_600


def write_log(path: Path, lines: int) -> None:
    """Write a log in the combined format with durations, for twenty routes."""
    dice = np.random.default_rng(7)
    times = np.sort(dice.uniform(0, DAY, lines))
    is_slow, is_failing = abs(times - 9 * HOUR) < HOUR / 2, abs(times - 15 * HOUR) < 300
    columns = {
        "time": (MIDNIGHT + times).astype(int),
        "route": dice.choice(list("abcdefghijklmnopqrst"), lines),
        "status": np.where(dice.random(lines) < np.where(is_failing, 0.4, 0.002), 503, 200),
        "seconds": (dice.lognormal(-2.5, 0.5, lines) * np.where(is_slow, 3, 1)).round(3),
    }
    date = pl.from_epoch("time").dt.strftime("%d/%b/%Y:%H:%M:%S")
    template = '192.0.2.7 - - [{} +0000] "GET /shop/{} HTTP/1.1" {} 612 "-" "curl/8" {}'
    text = pl.DataFrame(columns).select(pl.format(template, date, "route", "status", "seconds"))
    text.write_csv(path, include_header=False, quote_style="never")


def write_spans(path: Path, spans: int) -> None:
    """Write traces in which the last service fails in one batch in the middle."""
    healthy, services = path.with_suffix(".healthy"), len(traces.SERVICES)
    count = max(spans // services, traces.TRACES_IN_LINE)
    traces.write(healthy, count)
    failing_line = (count // traces.TRACES_IN_LINE // 2 + 1) * services
    with healthy.open(encoding="utf-8") as source, path.open("w", encoding="utf-8") as target:
        for number, line in enumerate(source, start=1):
            status = '"status":{"code":2},' if number == failing_line else ""
            target.write(line.replace('"kind":', f'{status}"kind":'))


def time_import(path: Path, option: str) -> float:
    """Import a file, and return the CPU seconds."""
    command = [sys.executable, "-m", "foundation_lab.cli", "import", path.name, "--force", option]
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(command, cwd=path.parent, capture_output=True, check=True)  # noqa: S603
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime - before.ru_utime + after.ru_stime - before.ru_stime


def measure(rounds: int, size: int) -> list[Row]:
    """Return the rows of a log and of spans."""
    inputs = (
        ("access.log", write_log, size, "lines"),
        ("a.jsonl", write_spans, size // 2, "spans"),
    )
    rows = []
    for name, write, count, unit in inputs:
        with TemporaryDirectory() as folder:
            path = Path(folder, name)
            write(path, count)
            taken: dict[str, list[float]] = {"--no-report": [], "--report": []}
            for _ in range(rounds):
                for option, seconds in taken.items():
                    seconds.append(time_import(path, option))
        cpu = Times(taken)
        row = Row(
            what=f"import {count:,} {unit} with a report",
            unit="s",
            ours=cpu["--report"],
            theirs=cpu["--no-report"],
            spread=cpu.spread("--report", "--no-report"),
            beside="no report",
            at_least=1 / (1 + BAR),
            reason=REASON,
        )
        rows.append(row)
    return rows


if __name__ == "__main__":
    program.run(__doc__, measure, rounds=3, size=1_000_000)
