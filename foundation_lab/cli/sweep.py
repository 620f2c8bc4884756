"""``foundation-lab sweep``, ``find``, ``sensitivity`` and ``gate``."""

# ruff: noqa: ARG001  (`execution` reads the options that experiments share from the context)

from __future__ import annotations

import re
import warnings
from collections import Counter
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final, NamedTuple

import typer

from foundation_lab import lab
from foundation_lab.cli.app import (
    FAILED,
    INTERRUPTED,
    MISSED,
    UNUSABLE,
    AsJson,
    Overrides,
    ScenarioFile,
    Seed,
    TimeUnitOption,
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
    warnings_said,
)
from foundation_lab.cli.models import Model, is_function, name_of, runnable, users_code
from foundation_lab.errors import MissingExtra, ModelFailed

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.experiments.sweep.results import Results
    from foundation_lab.output.reservation import Output

MOST_VALUES: Final = 100_000
"""The largest number of values in a range."""

MOST_ERRORS: Final = 3
"""The number of different errors that are printed for one setting."""

_PASSED_ON: Final[tuple[str, ...]] = ("until", "warm_up", "time_unit", "workers", "retry_failed")
_NUMBER: Final = r"(-?\d{1,12}(?:\.\d{1,12})?)"
_RANGE: Final = re.compile(rf"{_NUMBER}\.\.{_NUMBER}(?:\.\.{_NUMBER})?")
_VALUES: Final = "a list (2,4,8), a range (1..8) or a range with a step (10..50..5)"


def option(name: str, metavar: str, text: str, **more: Any) -> Any:
    """Return an option that takes a value."""
    return typer.Option(name, metavar=metavar, help=text, **more)


Texts = list[str] | None
Metrics = Annotated[
    Texts,
    option(
        "--metric",
        "NAME",
        "Metric to report, such as success, p95, goodput, journeys.p99, or an event name to "
        "count. Repeatable.",
    ),
]
AtMost = Annotated[
    Texts, option("--at-most", "METRIC=LIMIT", "Upper limit, such as p99=200ms. Repeatable.")
]
AtLeast = Annotated[
    Texts, option("--at-least", "METRIC=LIMIT", "Lower limit, such as success=0.99. Repeatable.")
]
Workers = Annotated[
    int | None,
    option(
        "--workers", "N", "Number of worker processes. Defaults to at most one per core.", min=0
    ),
]
Scheduler = Annotated[
    str | None, option("--scheduler", "ADDRESS", "Address of a Dask scheduler to run on.")
]
Out = Annotated[
    Path | None,
    option(
        "--out",
        "DIR",
        "Directory in which finished runs are saved for reuse. Defaults to runs/SCENARIO-sweep.",
    ),
]
Each = Annotated[bool, typer.Option("--each", help="Apply the limits to every client, end to end.")]
RetryFailed = Annotated[bool, typer.Option("--retry-failed", help="Rerun saved runs that failed.")]


@app.command(
    epilog=examples("sweep first_run --vary services.db.concurrency=2..4 --until 10s --seeds 10")
)
def sweep(
    context: typer.Context,
    scenario: ScenarioFile,
    vary: Annotated[
        Texts, option("--vary", "KEY=VALUES", f"Parameter to vary, with {_VALUES}. Repeatable.")
    ] = None,
    variants: Annotated[
        Texts, option("--variant", "NAME", "Variant to run alongside the baseline. Repeatable.")
    ] = None,
    seeds: Annotated[
        int | None, option("--seeds", "N", "Number of seeds per setting. Defaults to 20.", min=1)
    ] = None,
    precision: Annotated[
        float | None,
        option(
            "--precision",
            "FRACTION",
            "Add seeds until the confidence intervals reach this relative precision (0.05 means "
            "±5%).",
        ),
    ] = None,
    max_seeds: Annotated[
        int, typer.Option(metavar="N", help="Maximum number of seeds for --precision.", min=1)
    ] = 1000,
    metrics: Metrics = None,
    journeys: Annotated[
        bool,
        typer.Option("--journeys", help="Also measure end-to-end latency, such as journeys.p99."),
    ] = False,
    at_most: AtMost = None,
    at_least: AtLeast = None,
    seed: Seed = None,
    until: Until = None,
    warm_up: WarmUp = None,
    time_unit: TimeUnitOption = None,
    overrides: Overrides = None,
    model: Model = None,
    workers: Workers = None,
    scheduler: Scheduler = None,
    out: Out = None,
    retry_failed: RetryFailed = False,
    as_json: AsJson = False,
    page: Annotated[
        Path | None,
        option(
            "--page", "FILE", "Write an interactive HTML page with a slider for each parameter."
        ),
    ] = None,
) -> None:
    """Run a parameter sweep over several seeds, in parallel.

    Prints each metric with its confidence interval, and marks statistically significant differences
    with *. Without --vary or --variant, the settings come from the scenario's sweep section.
    """
    from foundation_lab.experiments.sweep.display.view import for_terminal
    from foundation_lab.output.ownership import VIEW
    from foundation_lab.output.reservation import reserved

    given = runnable(scenario, model, overrides)
    options = execution(context, out or folder_for(scenario))
    output = None if page is None else context.with_resource(reserved(page, VIEW, cli=True))
    if page is not None and not is_function(given):  # a function decides itself what it keeps
        options["keep"] = "events"
    with reported(prints_cautions=not as_json) as problems:
        results = lab.sweep(
            given,
            {key: _values(text) for key, text in _pairs("--vary", vary).items()} or None,
            variants=variants or None,
            seeds=seeds,
            precision=precision,
            max_seeds=max_seeds,
            metrics=metrics or (),
            journeys=journeys,
            **limits_in(at_most, at_least),
            **options,
        )
    if as_json:
        facts = {name: getattr(results, name) for name in ("digest", "interrupted", "precise")}
        frames = {"summary": results.summary().to_dicts(), "runs": results.frame.to_dicts()}
        print_json({**facts, "folder": str(options["out"]), **frames, **trust_as_json(results)})
    else:
        print_blocks(for_terminal(results))
    if output is not None and not results.interrupted:
        say(f"note: Page saved to {write_comparison(results, output)}")
    finish(results, options["out"], problems)


@app.command(
    epilog=examples("find first_run services.db.concurrency=1..8 --at-most p99=300ms --until 10s")
)
def find(
    context: typer.Context,
    scenario: ScenarioFile,
    values: Annotated[
        str,
        typer.Argument(
            metavar="KEY=VALUES",
            help=f"Parameter to search, with its values ordered from worst to best, as {_VALUES}.",
        ),
    ],
    at_most: AtMost = None,
    at_least: AtLeast = None,
    max_runs: Annotated[int, typer.Option(metavar="N", help="Maximum total number of runs.")] = 200,
    seed: Seed = None,
    until: Until = None,
    warm_up: WarmUp = None,
    time_unit: TimeUnitOption = None,
    overrides: Overrides = None,
    model: Model = None,
    workers: Workers = None,
    scheduler: Scheduler = None,
    out: Out = None,
    retry_failed: RetryFailed = False,
    as_json: AsJson = False,
) -> None:
    """Find the first parameter value that meets your limits.

    Use it for capacity planning, for example to find the smallest pool that meets a latency target.
    The model's objectives apply, as do --at-most and --at-least. Exits with code 1 if no value is
    found.
    """
    ((key, text),) = _pairs("Argument", [values]).items()
    given = runnable(scenario, model, overrides)
    options = execution(context, out or folder_for(scenario))
    with reported(prints_cautions=not as_json) as problems:
        found = lab.find(
            given,
            key,
            _values(text),
            **limits_in(at_most, at_least),
            max_runs=max_runs,
            **options,
        )
    if as_json:
        answer = {"value": found.value, "too_close": found.too_close}
        if found.range is not None:
            answer["range"] = found.range
        print_json({**answer, "steps": found.steps.to_dicts(), **trust_as_json(found.results)})
    else:
        print_blocks(found._card_naming("--max-runs").blocks())
    finish(found.results, options["out"], problems)
    if not found:
        raise typer.Exit(MISSED)


@app.command(
    epilog=examples(
        "sensitivity first_run services.db.concurrency=2..8 services.db.error_rate=0..0.1"
    )
)
def sensitivity(
    context: typer.Context,
    scenario: ScenarioFile,
    ranges: Annotated[
        list[str],
        typer.Argument(metavar="KEY=LOW..HIGH", help="Parameters to test, each with its range."),
    ],
    metrics: Metrics = None,
    trajectories: Annotated[
        int,
        typer.Option(
            metavar="N",
            help="Number of times each parameter is changed. Higher values are more precise.",
        ),
    ] = 10,
    seed: Seed = None,
    until: Until = None,
    warm_up: WarmUp = None,
    time_unit: TimeUnitOption = None,
    overrides: Overrides = None,
    model: Model = None,
    workers: Workers = None,
    scheduler: Scheduler = None,
    out: Out = None,
    retry_failed: RetryFailed = False,
    as_json: AsJson = False,
) -> None:
    """Rank parameters by their effect on metrics.

    Measures success rate and latency unless you pass --metric.
    """
    from foundation_lab.experiments.sensitivity.api import table_of_effects

    texts = _pairs("Argument", ranges)
    given = runnable(scenario, model, overrides)
    options = execution(context, out or folder_for(scenario))
    try:
        with reported() as problems:
            effects = lab.sensitivity(
                given,
                {key: _values(text.replace("..", ",")) for key, text in texts.items()},
                *metrics or (),
                trajectories=trajectories,
                **options,
            )
    except KeyboardInterrupt:
        raise interrupted(options["out"]) from None
    if as_json:
        print_json(effects.to_dicts())
    else:
        print_blocks([table_of_effects(effects)])
    _exit_for(problems)


@app.command(
    epilog=examples(
        "gate first_run --until 10s --seeds 5 --at-least success=0.99 --junit gate.xml",
    )
)
def gate(
    context: typer.Context,
    scenario: ScenarioFile,
    seeds: Annotated[int, typer.Option(min=1, metavar="N", help="Number of seeds to run.")] = 20,
    at_most: AtMost = None,
    at_least: AtLeast = None,
    each: Each = False,
    variant: Variant = None,
    seed: Seed = None,
    until: Until = None,
    warm_up: WarmUp = None,
    time_unit: TimeUnitOption = None,
    overrides: Overrides = None,
    model: Model = None,
    markdown: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Write a Markdown summary.")
    ] = None,
    junit: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Write the results as JUnit XML.")
    ] = None,
    workers: Workers = None,
    scheduler: Scheduler = None,
) -> None:
    """Check objectives (SLOs) across several seeds, for use in CI.

    Exits with code 0 if every run meets every objective and limit, 1 if any is missed, 2 if there
    is nothing to check, and 3 if a run ends with an error. Summary files from a previous gate are
    overwritten, unless they were edited. $GITHUB_STEP_SUMMARY is appended to.
    """
    from foundation_lab.output.ownership import GATE_SUMMARY, with_checksum
    from foundation_lab.output.reservation import reserved

    if markdown is not None and markdown == junit:
        refuse(f"--markdown and --junit both point to {junit}. Use a different file for each.")
    outputs = {
        text_of: context.with_resource(reserved(path, GATE_SUMMARY))
        for text_of, path in ((lab.Verdicts.markdown, markdown), (lab.Verdicts.junit, junit))
        if path is not None
    }
    given = runnable(scenario, model, overrides)
    options = execution(context)
    with reported(prints_cautions=True):
        verdicts = lab.gate(
            given,
            each=each,
            seeds=seeds,
            **limits_in(at_most, at_least),
            variant=variant,
            **options,
        )
    for text_of, output in outputs.items():
        with output.written() as file:
            file.write_bytes(with_checksum(text_of(verdicts).encode()))

    # A reader that closes the pipe, such as `head`, must not turn a failure into a success.
    with until_pipe_is_closed():
        print_blocks(verdicts._blocks())
    if verdicts.results.interrupted:
        raise typer.Exit(INTERRUPTED)
    if not verdicts:
        raise typer.Exit(FAILED if verdicts.errors else MISSED)


# -- Shared with compare ---------------------------------------------------------------------------


class LateError(NamedTuple):
    """An error that is reported after the results, and its exit code."""

    message: str
    code: int


def execution(context: typer.Context, out: Path | None = None) -> dict[str, Any]:
    """Return the arguments of `lab.sweep` for those of the shared options that a command has."""
    given = context.params
    changes, seed, scheduler = list(given["overrides"] or ()), given["seed"], given["scheduler"]
    if seed is not None:
        from foundation_lab.simulation.checks.overrides import warn_of_ignored_overrides

        with warnings_said():
            warn_of_ignored_overrides(changes, seed=seed)
        changes.append(f"seed={seed}")
    executor = None if scheduler is None else context.with_resource(dask_client(scheduler))
    passed_on = {name: given[name] for name in _PASSED_ON if name in given}
    return {"overrides": changes, "executor": executor, "out": out, **passed_on}


def folder_for(scenario: Path, kind: str = "sweep") -> Path:
    """Return where the runs of an experiment are saved by default."""
    return Path("runs", f"{name_of(scenario)}-{kind}")


@contextmanager
def reported(*, prints_cautions: bool = False) -> Iterator[list[LateError]]:
    """Print warnings as they occur, and refuse wrong arguments; the errors of runs are rows.

    Args:
        prints_cautions: Whether the command prints cautions, so that warnings need not repeat them.

    Yields:
        A list that receives the warnings which are errors for a command.
    """
    from foundation_lab.experiments.gate.api import IncompleteGate
    from foundation_lab.experiments.harness.executors.kept_runs import keeping_no_runs
    from foundation_lab.experiments.sensitivity.api import RunsFailed
    from foundation_lab.experiments.sweep.experiment import TableNotWritten
    from foundation_lab.simulation.checks.plausibility import LostWait

    codes: dict[type[Warning], int] = {RunsFailed: FAILED, TableNotWritten: UNUSABLE}
    problems: list[LateError] = []

    def report(message: object, category: type[Warning], *_: object, **__: object) -> None:
        if category in codes:
            problems.append(LateError(str(message), codes[category]))
        else:
            say(f"warning: {message}")

    with warnings.catch_warnings():
        for category in (*codes, ModelFailed):
            warnings.simplefilter("always", category)
        for repeated in (IncompleteGate, LostWait) if prints_cautions else ():
            warnings.simplefilter("ignore", repeated)
        warnings.showwarning = report
        with users_code(), keeping_no_runs():  # no command applies an analysis to a sweep
            yield problems


def trust_as_json(results: Results) -> dict[str, object]:
    """Return the key that the JSON output has for a learned model."""
    return {"trust": results.trust().to_dicts()} if results.trusts else {}


def write_comparison(results: Results, output: Output, tabulated: Sequence[str] = ()) -> str:
    """Write the page of `Results.view`, marked as the table of `tabulated`; return its path."""
    from foundation_lab.experiments.sweep.display.view import SweepView

    with warnings_said():
        SweepView(results, (), tabulated)._write(output)
    return str(output.path)


def finish(results: Results, folder: Path | None, problems: list[LateError]) -> None:
    """Say where the runs are; end the command if it was interrupted or something failed."""
    if results.interrupted:
        raise interrupted(folder)
    if folder is not None:
        earlier = f" ({results.resumed} reused)" if results.resumed else ""
        say(f"note: Runs saved to {folder}{earlier}")
    failures = []
    for label, runs in zip(results.labels, results.runs, strict=True):
        errors = Counter(run.error for run in runs.finished if run.error)
        for error, count in errors.most_common(MOST_ERRORS):
            repeated = f" ({count} runs)" if count > 1 else ""
            failures.append(LateError(f"{label}: {error}{repeated}", FAILED))
    _exit_for(failures + problems)


def _exit_for(problems: list[LateError]) -> None:
    for problem in problems:
        say(f"error: {problem.message}")
    if problems:
        raise typer.Exit(problems[0].code)


def interrupted(folder: Path | None) -> typer.Exit:
    """Say what was saved before Ctrl-C, and return the exception that ends the command."""
    saved = f"the finished runs were saved to {folder}. Repeat the command to resume."
    say(f"interrupted: {'the comparison was not completed' if folder is None else saved}")
    return typer.Exit(INTERRUPTED)


def dask_client(scheduler: str) -> Any:
    """Return a client of the Dask scheduler at an address."""
    try:
        from distributed import Client
    except ImportError as error:
        raise MissingExtra.of("distributed", "cluster") from error
    with reported():
        return Client(scheduler, set_as_default=False)


def limits_in(at_most: Texts, at_least: Texts) -> dict[str, Any]:
    """Return the arguments `at_most` and `at_least` for the options of these names."""
    return {"at_most": _pairs("--at-most", at_most), "at_least": _pairs("--at-least", at_least)}


def _pairs(flag: str, texts: Texts) -> dict[str, str]:
    pairs: dict[str, str] = {}
    for text in texts or ():
        # A name may select by attribute, as in jobs{tenant=gold}.p99=2s.
        key, _, value = (
            text.rpartition("=") if "{" in text.partition("=")[0] else text.partition("=")
        )
        if not (key and value):
            refuse(f"{flag} {text!r} must have the form NAME=VALUE. See --help for an example.")
        if key in pairs:
            refuse(f"{flag} {key} is specified twice. Remove the duplicate.")
        pairs[key] = value
    return pairs


def _values(text: str) -> list[Any]:
    """Return the values of a range, or of a YAML list without its brackets.

    >>> _values("3..1"), _values("0.1..0.3..0.1"), _values("null,{kind: window, share: 0.2}")
    ([3, 2, 1], [0.1, 0.2, 0.3], [None, {'kind': 'window', 'share': 0.2}])
    """
    from decimal import Decimal

    from foundation_lab.scenario.yaml.document import read_yaml

    match = _RANGE.fullmatch(text)
    if match is None:
        values: Any = read_yaml(f"values: [{text}]", name=repr(text)).data["values"]
        return list(values)
    kind = float if "." in "".join(match.groups("")) else int
    first, last, step = map(Decimal, match.groups("1" if kind is int else "0"))
    if abs(last - first) >= MOST_VALUES * abs(step):
        refuse(
            f"The range {text} needs a step that produces at most {MOST_VALUES:,} values, as in "
            "0.1..0.5..0.1."
        )
    step = step.copy_sign(last - first)
    return [kind(first + number * step) for number in range(int((last - first) / step) + 1)]
