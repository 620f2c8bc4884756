"""``foundation-lab fault-sweep``."""

# ruff: noqa: ARG001  (`execution` reads the options that experiments share from the context)

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from foundation_lab import lab
from foundation_lab.cli.app import (
    FAILED,
    INTERRUPTED,
    MISSED,
    AsJson,
    Overrides,
    ScenarioFile,
    Seed,
    Until,
    Variant,
    WarmUp,
    app,
    examples,
    print_blocks,
    print_json,
    refuse,
    say,
    until_pipe_is_closed,
)
from foundation_lab.cli.models import Model, runnable
from foundation_lab.cli.sweep import (
    AtLeast,
    AtMost,
    Each,
    Scheduler,
    Texts,
    Workers,
    execution,
    folder_for,
    interrupted,
    limits_in,
    option,
    reported,
)

if TYPE_CHECKING:
    from foundation_lab.faults import Fault

Faults = Annotated[
    Texts,
    option(
        "--fault",
        "FAULT",
        "Fault to try, such as pause or Hang(). Repeatable. Defaults to six kinds.",
    ),
]
Durations = Annotated[
    Texts, option("--duration", "TIME", "Duration to try, such as 2s. Repeatable.")
]
Pairs = Annotated[bool, typer.Option("--pairs", help="Also try pairs that were tolerated alone.")]
Seeds = Annotated[
    int | None, option("--seeds", "N", "Number of seeds per fault. Defaults to 3.", min=1)
]
Schedules = Annotated[
    int | None,
    option("--schedules", "N", "Also try so many random sequences of faults.", min=1),
]
NoClockJumps = Annotated[
    bool, typer.Option("--no-clock-jumps", help="With --schedules, leave the clocks alone.")
]
Targets = Annotated[
    Texts, option("--target", "NAME", "Component or agent to strike. Repeatable. Defaults to all.")
]
Out = Annotated[
    Path | None,
    option("--out", "DIR", "Directory for the finished runs. Defaults to runs/SCENARIO-faults."),
]
Report = Annotated[
    Path | None,
    option("--report", "FILE", "Report (.html, .pdf, .xlsx or .md). Defaults to DIR/faults.html."),
]


@app.command(
    "fault-sweep", epilog=examples("fault-sweep first_run --until 20s --at-most p99=1s --seeds 1")
)
def fault_sweep(
    context: typer.Context,
    scenario: ScenarioFile,
    at_most: AtMost = None,
    at_least: AtLeast = None,
    schedules: Schedules = None,
    no_clock_jumps: NoClockJumps = False,
    targets: Targets = None,
    faults: Faults = None,
    durations: Durations = None,
    pairs: Pairs = False,
    seeds: Seeds = None,
    each: Each = False,
    variant: Variant = None,
    seed: Seed = None,
    until: Until = None,
    warm_up: WarmUp = None,
    overrides: Overrides = None,
    model: Model = None,
    workers: Workers = None,
    scheduler: Scheduler = None,
    out: Out = None,
    report: Report = None,
    as_json: AsJson = False,
) -> None:
    """Find the faults that break a model, and how long they must last.

    Tries each standard fault on each component, and writes a report with a bar chart. Exits with
    code 0 whatever it finds; to fail a CI job, use the test that it prints.

    With --schedules, also tries random sequences of faults, and exits with code 1 unless it passes.
    """
    from foundation_lab.experiments.harness.models.files import reference_in

    given, folder = runnable(scenario, model, overrides), out or folder_for(scenario, "faults")
    if model is None and reference_in(scenario):  # the printed test names it in the same way
        given = str(scenario)
    options = execution(context, folder)
    with reported():
        found = lab.fault_sweep(
            given,
            schedules=schedules,
            clock_jumps=not no_clock_jumps,
            targets=targets or None,
            faults=[*map(_fault, faults)] if faults else None,
            durations=durations,
            pairs=pairs,
            seeds=seeds,
            each=each,
            variant=variant,
            **limits_in(at_most, at_least),
            **options,
        )
    with until_pipe_is_closed():
        if as_json:
            facts = {name: getattr(found, name) for name in ("headline", "cautions", "interrupted")}
            if isinstance(found, lab.FaultSchedules):
                tried = ("schedules", "single_faults", "longest_fault")
                facts |= {name: getattr(found, name) for name in tried}
                print_json({**facts, "passed": bool(found), "rules": found.frame.to_dicts()})
            else:
                print_json({**facts, "faults": found.frame.to_dicts()})
        else:
            print_blocks(found._as_section())
    if found.interrupted and schedules is None:
        raise interrupted(folder)
    if found.interrupted:  # schedules are not saved, so there is nothing to resume
        raise typer.Exit(INTERRUPTED)
    with reported():
        page = found.report(report or folder / "faults.html")
    say(f"note: Report saved to {page}")
    if isinstance(found, lab.FaultSchedules) and not found:
        raise typer.Exit(FAILED if found._coverage.errors and not found.frame.height else MISSED)


def _fault(text: str) -> Fault:
    """Return the standard fault of a kind, or the fault in a text such as ``Hang()``."""
    from foundation_lab.experiments.fault_sweep.cells import STANDARD
    from foundation_lab.faults.as_code import from_code

    standard = {fault.kind: fault for fault in STANDARD}
    return (
        standard.get(text)
        or from_code(text)
        or refuse(
            f"--fault {text!r} is invalid. Use one of {', '.join(standard)}, or a fault with its "
            'arguments, such as "ErrorRate(rate=0.5)".'
        )
    )
