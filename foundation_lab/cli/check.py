"""The command that checks a learned model against the traces of another period."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from foundation_lab.cli.app import (
    MISSED,
    AsJson,
    app,
    examples,
    print_json,
    print_table,
)
from foundation_lab.cli.learn import SampleRate, Traces, Users, read_traces, require_sample_rate
from foundation_lab.cli.sweep import Workers, finish, reported, trust_as_json


@app.command(epilog=examples("check model.yaml first_run --seeds 1"))
def check(
    model: Annotated[Path, typer.Argument(metavar="MODEL", help="The file that learn wrote.")],
    traces: Traces,
    overrides: Annotated[
        list[str] | None,
        typer.Option(
            "--set",
            metavar="KEY=VALUE",
            help="A value that was different in that period, such as services.db.workers=8; may be "
            "repeated.",
        ),
    ] = None,
    sample_rate: SampleRate = None,
    users: Users = None,
    seeds: Annotated[int, typer.Option(min=1, metavar="N", help="The number of seeds.")] = 5,
    workers: Workers = None,
    as_json: AsJson = False,
) -> None:
    """Check a learned model: forecast another period, and compare with that period's traces.

    The exit code is 1 if the forecast is wrong.
    """
    from foundation_lab import lab
    from foundation_lab.cli.printing.sweep_tables import render_tables

    require_sample_rate(sample_rate)
    recording = read_traces(traces, [])
    with reported() as problems:
        checked = lab.check(
            model,
            recording,
            overrides=overrides or (),
            sample_rate=sample_rate,
            users=users,
            seeds=seeds,
            workers=workers,
        )
    if not checked.results.interrupted:
        if as_json:
            texts = {"verdict": checked.headline, "cautions": checked.cautions}
            rows = checked.frame.to_dicts()
            print_json({**texts, "rows": rows, **trust_as_json(checked.results)})
        else:
            print_table(render_tables(checked.tables()))
    finish(checked.results, None, problems)
    if checked.is_wrong:
        raise typer.Exit(MISSED)
