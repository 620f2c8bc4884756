"""``foundation-lab run``."""

from __future__ import annotations

import hashlib
import inspect
import os
import sys
from contextlib import chdir, contextmanager, nullcontext, redirect_stdout, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, NamedTuple, cast
from warnings import catch_warnings

import typer

from foundation_lab import lab
from foundation_lab._shell_hints.model_files import model_reference
from foundation_lab.cli.app import (
    INTERRUPTED,
    MISSED,
    UNUSABLE,
    AsJson,
    Force,
    Keep,
    Overrides,
    ScenarioFile,
    Seed,
    TimeUnitOption,
    Until,
    Variant,
    app,
    examples,
    note,
    parse_time,
    print_json,
    print_table,
    refuse,
    say,
    show,
    warnings_said,
)
from foundation_lab.cli.memory import REMEDY, MemoryWatch
from foundation_lab.cli.models import Model, is_function, runnable, users_code
from foundation_lab.cli.output_files import Saved, save
from foundation_lab.errors import SimulationFailed

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from foundation_lab.documents.blocks import Block
    from foundation_lab.experiments.harness.models.function import FunctionSource
    from foundation_lab.experiments.harness.models.source import Runnable
    from foundation_lab.output.reservation import Output
    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.recording.manifest.schema import Facts
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.scenario.model import Scenario
    from foundation_lab.units.model_time import TimeUnit


@app.command(
    epilog=examples(
        "run library_outage",
        "run first_run --until 2m --set what_if.load=2",
        "run retry_storm --seed 4 --set services.client_retry.max_attempts=1",
    )
)
def run(
    scenario: ScenarioFile,
    arguments: Annotated[
        list[str] | None,
        typer.Argument(metavar="-- ARGUMENTS", help="Arguments to pass to a SimPy script."),
    ] = None,
    variant: Variant = None,
    seed: Seed = None,
    until: Until = None,
    overrides: Overrides = None,
    model: Model = None,
    keep: Annotated[
        Keep | None,
        typer.Option(
            help="Keep every event, or only counts and histograms to save memory. Defaults to the "
            "scenario's setting."
        ),
    ] = None,
    out: Annotated[
        Path | None,
        typer.Option(
            "--out",
            metavar="PATH",
            help="Output directory, or output file for aggregates. Defaults to "
            "runs/NAME-SEED-HASH (plus .json for aggregates), where HASH identifies the scenario "
            "and its overrides.",
        ),
    ] = None,
    row_limit: Annotated[
        int | None,
        typer.Option(
            metavar="N", min=1, help="Keep at most N events in memory and spill the rest to disk."
        ),
    ] = None,
    report: Annotated[
        bool | None,
        typer.Option(
            "--report/--no-report",
            help="Write report.html to the output directory. On by default if events are kept.",
        ),
    ] = None,
    as_json: AsJson = False,
    quiet: Annotated[bool, typer.Option("--quiet", "-q", help="Hide tables and progress.")] = False,
    force: Force = False,
    notify: Annotated[
        bool,
        typer.Option("--notify", help="Send alerts to the scenario's notifiers after the run."),
    ] = False,
    warm_up: Annotated[
        Any,
        typer.Option(
            metavar="TIME",
            help="End of the warm-up of a SimPy script, on the model's clock.",
            parser=parse_time,
        ),
    ] = None,
    time_unit: TimeUnitOption = None,
) -> None:
    """Run a model, and save its recording and report.

    Prints a summary that ends with the effect of any faults and whether the system recovered. To
    measure this, a short run is rerun without its faults, and without each one if it has several.
    A long run reports only the metrics during each fault. Exits with code 1 if an objective is
    missed.

    To run a model function, use `foundation-lab run model.py:shop --until 5m --set tills=3`. To
    rerun a recording with changes, pass its directory, plus --model if a function produced it.

    To record a SimPy script, pass its .py file and put the script's arguments after `--`, as in
    `foundation-lab run clinic.py -- --nurses 3`. The seed (0 by default) is applied to random and
    numpy.

    If you press Ctrl-C while the recording is being saved, the save finishes first. Press it again
    to abort.
    """
    # A run needs no linear algebra, and each thread that numpy starts for it spins for a while.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    saving = _Saving(out, force=force, has_report=report is not False, as_json=as_json, quiet=quiet)
    if scenario.suffix == ".py":
        of_scenarios = {
            "--variant": variant,
            "--until": until,
            "--set": overrides,
            "--model": model,
            "--keep": keep,
            "--row-limit": row_limit,
            "--notify": notify or None,
        }
        remedy = f"To run a model function, add its name, as in {model_reference(scenario)}."
        _refuse_options(of_scenarios, f"Configure this in the script instead. {remedy}")
        _run_script(scenario, arguments or [], seed or 0, warm_up, time_unit, saving)
        return
    _refuse_script_options(scenario, arguments, warm_up)

    given = runnable(scenario, model, overrides)
    if is_function(given):
        of_scenarios = {"--variant": variant, "--notify": notify or None}
        _refuse_options(of_scenarios, "Configure this in the model function instead.")
        if keep == "aggregates":
            _refuse_what_needs_events((), (), row_limit=row_limit, report=report)
        changes = {
            "overrides": overrides or (),
            "until": until,
            "seed": seed,
            "time_unit": time_unit,
        }
        _run_function(given, changes, keep or "events", row_limit, saving)
        return

    if time_unit not in {None, "seconds"}:
        refuse("--time-unit only applies to a plain SimPy model. A scenario counts in seconds.")

    from foundation_lab.scenario.checks.warnings import load_warnings

    with warnings_said():
        chosen = _scenario(given, variant, overrides or [], seed, until, keep, quiet=quiet)
    if notify and not (chosen.notifiers and chosen.alerts):
        refuse(f"--notify: {chosen.name} has no {'alerts' if chosen.notifiers else 'notifiers'}")
    if until is None and not quiet:
        for warning in load_warnings(chosen):
            say(f"note: {warning}")
    model_to_run = _with_faults_of(given, chosen)
    if chosen.keep == "aggregates":
        _refuse_what_needs_events(
            chosen.objectives, list(chosen.workloads), row_limit=row_limit, report=report
        )
        _aggregate(partial(lab.aggregate, model_to_run, notify=notify), run_name(chosen), saving)
        return
    with saving.reserved(run_name(chosen)) as output:
        try:
            run = partial(lab.run, model_to_run, row_limit=row_limit, notify=notify)
            _record(run, chosen, output, saving, in_memory=row_limit is None)
        except MemoryError:
            refuse(f"Out of memory. {REMEDY}")


class _Saving(NamedTuple):
    """Where a recording goes, and what is written and printed about it."""

    out: Path | None
    force: bool
    has_report: bool
    as_json: bool
    quiet: bool

    @contextmanager
    def reserved(self, name: str) -> Iterator[Output]:
        """Reserve the folder, by default ``runs/NAME``, before the run takes its time."""
        from foundation_lab.output.ownership import RECORDING, REPORT, REPORT_NAME
        from foundation_lab.output.reservation import require_replaceable, reserved

        target = Path("runs") / name if self.out is None else self.out
        with reserved(target, RECORDING, force=self.force, cli=True) as output:
            if self.has_report:
                require_replaceable(output.path / REPORT_NAME, REPORT, force=self.force, cli=True)
            yield output


def _refuse_script_options(
    scenario: Path, arguments: list[str] | None, warm_up: float | str | None
) -> None:
    if arguments:
        refuse(
            f"Unexpected argument {arguments[0]!r}. To override a value, use --set NAME=VALUE. "
            "Only a SimPy script (.py) accepts extra arguments."
        )
    if warm_up is not None:
        refuse(f"--warm-up only applies to a SimPy script (.py), but {scenario} is not a script.")


def _refuse_options(options: Mapping[str, object], reason: str) -> None:
    for option, value in options.items():
        if value is not None:
            refuse(f"{option} only applies to scenarios. {reason}")


def _scenario(
    given: Runnable,
    variant: str | None,
    overrides: list[str],
    seed: int | None,
    until: float | str | None,
    keep: Keep | None,
    *,
    quiet: bool,
) -> Scenario:
    """Return the scenario of a file or of a recording, with the changes of the options."""
    from foundation_lab.experiments.harness.models.source import source_of
    from foundation_lab.experiments.harness.settings import VARIANT
    from foundation_lab.scenario.load import load_scenario
    from foundation_lab.units.quantities import seconds

    if isinstance(given, Path):
        return load_scenario(
            given,
            variant=variant,
            overrides=overrides,
            seed=seed,
            until=None if until is None else seconds(until),
            keep=keep,
            note=None if quiet else note,
        )
    changes = overrides if keep is None else [*overrides, f"keep={keep}"]
    source = source_of(given, changes, until, seed=seed)
    return cast("Scenario", source.declared_for({VARIANT: variant}))


def _with_faults_of(given: Runnable, chosen: Scenario) -> Runnable:
    """Return a scenario with the injected faults of its recording, which are not part of it."""
    from foundation_lab.experiments.harness.models.source import Prepared, source_of, with_faults

    if isinstance(given, Path):
        return chosen
    faults = source_of(given).faults
    return Prepared(with_faults(source_of(chosen), faults.added, faults.keeps_own))


def _run_function(
    given: Runnable, changes: dict[str, Any], keep: Keep, row_limit: int | None, saving: _Saving
) -> None:
    from foundation_lab.experiments.harness.failures import own_line_of
    from foundation_lab.experiments.harness.models.source import source_of
    from foundation_lab.simulation.checks.end_of_run import warn_of_defects, warn_of_estimates

    with warnings_said(), users_code():
        source = cast("FunctionSource", source_of(given, **changes)).checked()

    def make_run(*, progress: bool) -> Any:
        with warnings_said(), users_code(source.redacted):
            try:
                result = source.run(keep, None, progress=progress, row_limit=row_limit)
            except SimulationFailed as error:
                if line := own_line_of(error):
                    error.args = (f"{error} ({line})",)
                raise
            warn_of_defects(result.facts.defects)
            warn_of_estimates(result.facts.estimates)
            return result

    if keep == "aggregates":
        _aggregate(make_run, _function_run_name(source), saving)
        return
    with saving.reserved(_function_run_name(source)) as output:
        recording, failure = _attempted(lambda: make_run(progress=not saving.quiet))
        _conclude(recording, _saved(recording, output), saving, failure)


def _attempted(run: Callable[[], Recording]) -> tuple[Recording, SimulationFailed | None]:
    """Return a run, or else its events up to a failure with that failure."""
    try:
        return run(), None
    except SimulationFailed as error:
        if error.recording is None:
            raise
        return error.recording, error


def _record(
    run: Callable[..., Recording],
    chosen: Scenario,
    output: Output,
    saving: _Saving,
    *,
    in_memory: bool,
) -> None:

    with warnings_said(), _progress(chosen, shown=not saving.quiet, in_memory=in_memory) as bar:
        recording, failure = _attempted(partial(run, progress=bar))
    if failure is not None and isinstance(failure.__cause__, MemoryError):
        note(f"Out of memory. {REMEDY}")
    _report_sent(recording.facts, quiet=saving.quiet)
    saved = _saved(recording, output)
    if chosen.alerts and not saving.quiet:
        _report_rules(chosen, recording)
    _conclude(recording, saved, saving, failure)


def _run_script(
    script: Path,
    arguments: list[str],
    seed: int,
    warm_up: float | str | None,
    time_unit: TimeUnit | None,
    saving: _Saving,
) -> None:
    from foundation_lab.simulation.checks.plausibility import LostWait

    if isinstance(warm_up, str) and time_unit is None:
        refuse(
            f"--warm-up {warm_up} needs the model's --time-unit. Add it, or pass a plain number."
        )
    if not script.is_file():
        refuse(f"{script}: no such script")
    options: dict[str, Any] = {
        "seed": seed,
        "arguments": arguments,
        "warm_up": warm_up,
        "time_unit": time_unit,
    }
    digest = hashlib.sha256(script.read_bytes() + ascii(options).encode()).hexdigest()
    with saving.reserved(f"{script.stem}-{seed}-{digest[:8]}") as output:
        # The summary has the cautions, so they need no warning.
        with (
            warnings_said(),
            catch_warnings(action="ignore", category=LostWait),
            chdir(Path.cwd()),
            redirect_stdout(sys.stderr if saving.as_json else sys.stdout),
        ):
            recording, failure = _attempted(partial(lab.run, script, **options))
        for text in () if saving.quiet else recording.facts.notes:
            note(text)
        _conclude(recording, _saved(recording, output), saving, failure)


def _saved(recording: Recording, output: Output) -> Saved:
    from foundation_lab.output.ownership import RECORDING
    from foundation_lab.recording.storage.parquet_folder import write_folder

    return save(partial(write_folder, recording), output, RECORDING)


def _conclude(
    recording: Recording, saved: Saved, saving: _Saving, failure: SimulationFailed | None
) -> None:
    """Write the report of a saved recording, print its summary, and end the command."""
    from foundation_lab.output.progress import Progress
    from foundation_lab.reporting.findings.evidence import Evidence

    evidence, page = Evidence(recording), None
    if saving.quiet and not saving.as_json:  # otherwise the summary has them
        _warn_of_lost_waits(recording.facts)
    # Measuring faults repeats a model, which may print. A bar that is never drawn hides all others.
    with redirect_stdout(sys.stderr), Progress("", "") if saving.quiet else nullcontext():
        if saving.has_report:
            saved, page = _write_report(evidence, saved)
        blocks = _summary(evidence) if saving.as_json or not saving.quiet else []
    if saving.as_json:
        _print_json(recording, blocks, saved.path, page)
    elif not saving.quiet:
        _print_summary(recording, blocks, saved.path, page)
    _end(failure, recording, "the recording contains", saved)


@contextmanager
def _progress(
    chosen: Scenario, *, shown: bool, in_memory: bool
) -> Iterator[Callable[[float], None]]:
    """Yield a function of the virtual time that moves the progress bar and watches the memory."""
    from foundation_lab.output.progress import Progress

    watch = MemoryWatch(chosen.horizon)
    with Progress(chosen.name, "virtual seconds") if shown else nullcontext() as bar:

        def progress(now: float) -> None:
            if bar is not None:
                bar.update(now, chosen.horizon)
            if in_memory:
                watch.check(now)

        yield progress


def _write_report(evidence: Evidence, saved: Saved) -> tuple[Saved, Path | None]:
    """Write the report into the folder of a saved recording; return its path."""
    from foundation_lab.output.ownership import REPORT_NAME
    from foundation_lab.reporting.report import report_on_run

    if saved.path is None:
        return saved, None
    try:
        return saved, report_on_run(evidence, saved.path / REPORT_NAME)
    except OSError as error:
        return saved._replace(disk_error=saved.disk_error or str(error)), None


def _report_rules(chosen: Scenario, recording: Recording) -> None:
    """Print how the rules on series were evaluated, and which evaluations failed."""
    from foundation_lab.alerting.on_series.rules import series_rules
    from foundation_lab.scenario.sections.alerts.alert_rules import rules_of

    if series_rules(rules := rules_of(chosen.alerts)):
        history = lab.feed_events(recording, rules=rules).alerts
        for failure in history.failures:
            note(failure)
        note(f"rules evaluated with Prometheus {history.prometheus} semantics")


def _warn_of_lost_waits(facts: Facts) -> None:
    from foundation_lab.recording.missing_data.cautions import gaps_in

    for caution in facts._all_cautions:
        if not caution.is_about_a_fault and caution.kind not in gaps_in(facts):
            say(f"warning: {caution.note}")


def _report_sent(facts: Facts, *, quiet: bool) -> None:
    """Print how many notifications were delivered, and why others were not."""
    for name in dict.fromkeys(sent.notifier for sent in facts.sent):
        errors = [sent.error for sent in facts.sent if sent.notifier == name]
        lost = [error for error in errors if error is not None]
        if lost:
            say(f"error: {name}: {len(lost)} of {len(errors)} notifications lost: {lost[-1]}")
        elif not quiet:
            say(f"note: {name}: {len(errors)} notifications delivered")


def _aggregate(make_run: Callable[..., Any], name: str, saving: _Saving) -> None:
    """Make a run without keeping events; save its aggregates and print a summary."""
    from foundation_lab.output.ownership import AGGREGATES
    from foundation_lab.output.reservation import reserved
    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.reporting.summary import for_json, summarise_aggregates

    as_json, quiet, failure = saving.as_json, saving.quiet, None
    target = Path("runs") / f"{name}.json" if saving.out is None else saving.out
    with reserved(target, AGGREGATES, force=saving.force, cli=True) as output:
        try:
            with warnings_said():
                aggregates = make_run(progress=not quiet)
        except SimulationFailed as error:
            failure, aggregates = error, error.aggregates
            if aggregates is None:  # a function's simulation kept its events
                aggregates = Aggregates.of(error.recording)
        _report_sent(aggregates.facts, quiet=quiet)
        _warn_of_lost_waits(aggregates.facts)
        saved = save(aggregates.write, output, AGGREGATES)
    if as_json:
        print_json({**for_json(summarise_aggregates(aggregates)), "aggregates": _text(saved.path)})
    elif not quiet:
        from foundation_lab.cli.printing.terminal import render_aggregates

        notes = [each.note for each in aggregates.facts._all_cautions if each._is_about_coverage]
        print_table(render_aggregates(aggregates, notes))
        if saved.path is not None:
            show(f"aggregates  {saved.path}")
    _end(failure, aggregates, "the aggregates cover", saved)


def _end(
    failure: SimulationFailed | None, run: Recording | Aggregates, subject: str, saved: Saved
) -> None:
    """End the command with the exit code for a failure, an interrupt or a missed objective."""
    from foundation_lab.analytics.verdicts.single_run import verdict_on
    from foundation_lab.output.scratch import DiskFull

    if saved.disk_error is not None:
        say(f"error: {saved.disk_error}")
    if failure is not None and isinstance(failure.__cause__, DiskFull):
        refuse(str(failure))
    if failure is not None:
        raise failure
    if run.facts.status == "interrupted":
        if saved.path is not None:
            say(f"interrupted: {subject} the events so far")
        raise typer.Exit(INTERRUPTED)
    if saved.disk_error is not None:
        raise typer.Exit(UNUSABLE)
    if verdict_on(run).fails:
        raise typer.Exit(MISSED)


def run_name(scenario: Scenario) -> str:
    """Return the name of a run's folder: scenario, seed, and a hash of the whole scenario."""
    from foundation_lab.output.reservation import safe_name

    digest = hashlib.sha256(scenario.model_dump_json().encode()).hexdigest()
    return f"{safe_name(scenario.name)}-{scenario.seed}-{digest[:8]}"


def _function_run_name(source: FunctionSource) -> str:
    """Return the `run_name` of a function; the hash is that of its file and its shown arguments."""
    digest = hashlib.sha256(ascii(source.call).encode())
    with suppress(TypeError, OSError):  # a callable object has no file
        digest.update(Path(inspect.getfile(inspect.unwrap(source.function))).read_bytes())
    return f"{source.call.identifier}-{source.effective_seed}-{digest.hexdigest()[:8]}"


def _summary(evidence: Evidence) -> list[Block]:
    from foundation_lab.reporting.run_report.request import Medium, ReportRequest
    from foundation_lab.reporting.run_report.sections import blocks_of

    return blocks_of(ReportRequest(evidence, Medium.TERMINAL))


def _print_json(
    recording: Recording, blocks: Sequence[Block], folder: Path | None, page: Path | None
) -> None:

    from foundation_lab.documents import text
    from foundation_lab.reporting.summary import for_json, summarise

    anchors = {"answer", "evidence", "effects", "objectives"}
    verdicts = [block for block in blocks if getattr(block, "anchor", None) in anchors]
    whole = {**for_json(summarise(recording)), "answer": text.render(verdicts)}
    print_json({**whole, "recording": _text(folder), "report": _text(page)})


def _print_summary(
    recording: Recording, blocks: Sequence[Block], folder: Path | None, page: Path | None
) -> None:
    from foundation_lab.cli.printing.terminal import render
    from foundation_lab.telemetry.events.simpy import is_simpy_model

    if is_simpy_model(recording.counts):  # apart from the output of the script
        show("")
    print_table(render(recording, blocks))
    if folder is not None:
        show(f"recording  {folder}")
    if page is not None:
        show(f"report     {page}")


def _text(path: Path | None) -> str | None:
    return None if path is None else str(path)


def _refuse_what_needs_events(
    objectives: Sequence[Any],
    workloads: Sequence[str],
    *,
    row_limit: int | None,
    report: bool | None,
) -> None:
    remedy = "Remove it, or pass --keep events."
    if row_limit is not None:
        refuse(f"--row-limit requires events, but this run keeps only aggregates. {remedy}")
    if report:
        refuse(f"--report requires events, but this run keeps only aggregates. {remedy}")
    if any(each.from_ is not None or each.until is not None for each in objectives):
        refuse(
            "An objective with a time range requires events, but this run keeps only aggregates. "
            f"{remedy}"
        )
    if any(each.where or each.each for each in objectives):
        refuse(
            f"Selecting by attribute requires events, but this run keeps only aggregates. {remedy}"
        )
    unmeasured = (each.metric for each in objectives if not each._fits_aggregates(workloads))
    if metric := next(unmeasured, None):
        refuse(
            f"The {metric} objective requires events, but this run keeps only aggregates. {remedy}"
        )
