"""``foundation-lab compare``."""

# ruff: noqa: ARG001  (`execution` reads the options that experiments share from the context)

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from foundation_lab import lab
from foundation_lab.cli.app import (
    AsJson,
    Force,
    Overrides,
    Seed,
    TimeUnitOption,
    Until,
    app,
    examples,
    print_blocks,
    print_json,
    refuse,
    say,
    show,
)
from foundation_lab.cli.compare_files import (
    After,
    By,
    MinChange,
    compare_files,
    min_change_of,
    require_scenario,
)
from foundation_lab.cli.models import runnable
from foundation_lab.cli.sweep import (
    Scheduler,
    Workers,
    execution,
    finish,
    folder_for,
    reported,
    trust_as_json,
    write_comparison,
)

if TYPE_CHECKING:
    from foundation_lab.experiments.sweep.results import Results

BASELINE_KEY = "as it is"
"""The key of the baseline, the scenario without any variant, in the JSON output."""


@app.command(
    epilog=examples(
        "compare before.log after.log",
        "compare retry_storm",
        "compare retry_storm --variant short_line --seeds 20",
        "compare retry_storm --variant two_attempts --out compared.html",
    )
)
def compare(
    context: typer.Context,
    scenario: Annotated[
        Path,
        typer.Argument(
            metavar="SCENARIO|BEFORE",
            help="Scenario file (YAML) or name. With AFTER, the baseline telemetry (file or "
            "directory), recording or model function.",
        ),
    ],
    after: After = None,
    variants: Annotated[
        list[str] | None,
        typer.Option(
            "--variant",
            metavar="NAME",
            help="Variant to compare. Defaults to all. Repeatable.",
        ),
    ] = None,
    seed: Seed = None,
    until: Until = None,
    time_unit: TimeUnitOption = None,
    overrides: Overrides = None,
    out: Annotated[
        Path | None,
        typer.Option("--out", metavar="FILE", help="Write the comparison as an HTML page."),
    ] = None,
    as_json: AsJson = False,
    force: Force = False,
    seeds: Annotated[
        int,
        typer.Option(
            min=1,
            metavar="N",
            help="Number of seeds per variant. Use several, such as 20, to get confidence "
            "intervals.",
        ),
    ] = 1,
    workers: Workers = None,
    scheduler: Scheduler = None,
    by: By = None,
    min_change: MinChange = None,
) -> None:
    """Compare a scenario's variants, or two recordings or logs.

    With one scenario, runs the baseline and its variants and compares their metrics.

    With two recordings, logs or trace files, reports the routes and attributes whose latency,
    errors or traffic changed. In this mode, --set takes the same parsing options as for import.
    Exits with code 1 if an objective or rule is newly broken, or work became slower, fails more
    often or gets stuck, and 2 if the result is undecided.

    Two model functions, such as old.py:shop new.py:shop, are run once each and compared in the same
    way.
    """
    from foundation_lab.output.ownership import COMPARISON
    from foundation_lab.output.reservation import reserved

    least, output = min_change_of(min_change), None
    if out is not None:
        output = context.with_resource(reserved(out, COMPARISON, force=force, cli=True))
    if after is not None:
        compare_files(context, scenario, after, output, least)
        return
    require_scenario(scenario, by)
    options = execution(context, None if seeds == 1 else folder_for(scenario))
    given = runnable(scenario, None, overrides)
    if callable(given):
        if variants:
            refuse(
                "--variant only applies to scenarios. To compare a function's arguments, use "
                "'sweep --vary'."
            )
        say(
            "note: A model function has no variants. Pass a second function, or use 'sweep --vary'."
        )
        settings: list[dict[str, str | None]] = [{}]
    else:
        settings, counted = _variants(scenario, variants, options)
        if counted and out is not None:
            refuse(
                f"--out requires events, but {counted[0]!r} keeps only aggregates. Remove --out, "
                "or pass --set keep=events."
            )
        if seeds == 1 or out is not None:  # one seed gives the exact percentiles of `run`
            options["keep"] = "aggregates" if counted else "events"
    with reported() as problems:
        results = lab.sweep(given, settings, seeds=seeds, **options)
    if not results.interrupted:
        results = results._counting_from(least)
        metrics = _metrics(results)
        figure = None if output is None else write_comparison(results, output, metrics)
        _print(results, metrics, figure, as_json=as_json)
    finish(results, options["out"], problems)


def _variants(
    scenario: Path, variants: list[str] | None, options: dict[str, Any]
) -> tuple[list[dict[str, str | None]], list[str]]:
    """Return the settings to compare, and the labels of those that keep aggregates only."""
    from foundation_lab.experiments.harness.settings import VARIANT, labels
    from foundation_lab.scenario.load import load_scenario
    from foundation_lab.units.quantities import as_seconds

    load = partial(
        load_scenario, scenario, overrides=options["overrides"], until=as_seconds(options["until"])
    )
    named = [None, *dict.fromkeys(variants or load().variants)]
    settings = [{VARIANT: name} for name in named]
    labelled = zip(named, labels(settings), strict=True)
    return settings, [label for name, label in labelled if load(variant=name).keep == "aggregates"]


def _metrics(results: Results) -> list[str]:
    """Return the metrics of the tables; they begin with the client's name if there are several."""
    clients = results.clients
    prefixes = [""] if len(clients) == 1 else [f"{client}." for client in clients]
    prefixes += [f"{consumer}." for consumer in results.consumers]
    latencies = ("p50", "p95", "p99") if results.trusts else ("p50", "p99")
    return [prefix + name for prefix in prefixes for name in ("success", "goodput", *latencies)]


def _print(results: Results, metrics: list[str], figure: str | None, *, as_json: bool) -> None:
    from foundation_lab.experiments.sweep.display.view import for_terminal

    if as_json:
        first = {r.setting.get("variant") or BASELINE_KEY: r.finished[0] for r in results.runs}
        clients = {name: run.clients for name, run in first.items()}
        data: dict[str, object] = {"runs": clients, "figure": figure}
        if results.consumers:
            data["consumers"] = {name: run.consumers for name, run in first.items()}
        if len(results) > len(results.runs) or results.trusts:
            data["summary"] = results.summary(*metrics).to_dicts()
        print_json(data | trust_as_json(results))
        return
    print_blocks(for_terminal(results, metrics))
    if figure is not None:
        show(f"figure  {figure}")
