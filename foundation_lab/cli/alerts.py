"""The command ``alerts``: rules and routes on a recording or a server; no alert is sent."""

from __future__ import annotations

import warnings
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, NamedTuple

import typer

from foundation_lab import lab
from foundation_lab.cli.app import (
    AsJson,
    app,
    examples,
    note,
    print_blocks,
    print_json,
    refuse,
    say,
    warnings_said,
)
from foundation_lab.cli.importing import Last
from foundation_lab.cli.output_files import load_recording
from foundation_lab.errors import InvalidFile

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from foundation_lab.alerting import AlertHistory, Assessment, Incident, Recipients, Route
    from foundation_lab.recording.recording import Recording
    from foundation_lab.units.clock import WallClock

    _Sets = Mapping[str, list[Any]]


@app.command(
    epilog=examples(
        "alerts failing_database rules.yaml --incidents faults",
        "alerts failing_database rules.yaml --alertmanager alertmanager.yml",
        "alerts failing_database rules.yaml --vary for=0s,1m",
        "alerts http://localhost:9090 rules.yaml --last 7d",
    )
)
def alerts(
    folder: Annotated[
        Path,
        typer.Argument(
            metavar="DIR|URL",
            help="Recording directory, scenario name (for its latest recording in runs/), or "
            "Prometheus URL.",
        ),
    ],
    rules: Annotated[
        list[Path] | None,
        typer.Argument(
            metavar="RULES",
            help="Rule files, including Prometheus rule files, or directories of them. Each is "
            "evaluated separately unless you pass --alertmanager. Defaults to the recorded "
            "scenario's rules.",
        ),
    ] = None,
    incidents: Annotated[
        str | None,
        typer.Option(
            metavar="faults|found|FILE",
            help="Score each rule against known incidents: the injected faults, incidents "
            "detected in the recording, or a table with start and end columns (timestamps, or "
            "seconds into the recording).",
        ),
    ] = None,
    alertmanager: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            help="Show who would be notified under this alertmanager.yml. Nothing is sent.",
        ),
    ] = None,
    start: Annotated[
        str | None,
        typer.Option(
            metavar="DATE",
            help="Start time of the recording, such as 2026-01-31T12:00:00Z, used to date alerts "
            "and incidents and to apply Alertmanager time intervals. For a URL, the start of the "
            "time range.",
        ),
    ] = None,
    end: Annotated[
        str | None,
        typer.Option(metavar="DATE", help="End of the time range for a URL. Defaults to now."),
    ] = None,
    last: Last = None,
    vary: Annotated[
        list[str] | None,
        typer.Option(
            metavar="KEY=A,B",
            help="Try several values of 'for', 'keep_firing_for' or 'threshold' in all rules, or "
            "use RULE.KEY for a single rule. Incidents default to the injected faults. Repeatable.",
        ),
    ] = None,
    figure: Annotated[
        Path | None,
        typer.Option(
            "--figure",
            "--out",
            metavar="FILE",
            help="Write an HTML chart of detection time against false alarms for each rule.",
        ),
    ] = None,
    prometheus: Annotated[
        int | None,
        typer.Option(
            min=2,
            max=3,
            metavar="2|3",
            help="Prometheus major version. Defaults to that of the scenario or server, or else 3.",
        ),
    ] = None,
    as_json: AsJson = False,
) -> None:
    """Backtest alert rules on a recording or Prometheus server.

    Shows when each rule would fire and who would be notified. No notifications are sent.
    """
    from foundation_lab.alerting import assess
    from foundation_lab.cli.printing import alert_tables

    folder, clock, recording, evaluate = _source(folder, start, end, last)
    to = None if alertmanager is None else _recipients(alertmanager, clock)
    sets = _sets(recording, folder, rules or [], together=to is not None)
    named = len(sets) > 1 and not vary
    if vary:
        sets = _varied(sets, vary)
    if incidents is None and (figure or (vary and recording is not None)):
        incidents = "faults"
    known = None if incidents is None else _incidents(recording, incidents, clock)
    try:
        with warnings.catch_warnings(record=True) as warned:
            warnings.simplefilter("always", UserWarning)
            histories = evaluate(sets, to, prometheus)
    except ValueError as error:  # such as two files with rules on events of the same name
        refuse(str(error))
    for warning in dict.fromkeys(str(each.message) for each in warned):
        note(warning)
    failures = ((name, text) for name, history in histories.items() for text in history.failures)
    for text in dict.fromkeys(f"{name}: {text}" if named else text for name, text in failures):
        note(text)
    found = None if known is None else assess(histories, known)
    if found is not None and figure is not None:
        _draw(found, figure)
    if as_json:
        print_json(alert_tables.as_data(histories, found, clock))
    else:
        print_blocks(alert_tables.as_blocks(histories, found, to, clock, details=not vary))
        if vary and figure is None and found is not None:
            note("Use --figure FILE to plot these settings.")


class _Source(NamedTuple):
    """A recording in a folder, or a period of a server.

    `evaluate` takes sets of rules by name, the recipients and the version of Prometheus.
    """

    path: Path
    clock: WallClock
    recording: Recording | None
    evaluate: Callable[[_Sets, Recipients | None, int | None], dict[str, AlertHistory]]


def _source(given: Path, start: str | None, end: str | None, last: str | None) -> _Source:
    # Rules on a simulated run need none of these modules, which are slow to import.
    if str(given).lower().startswith(("http:", "https:")):
        from foundation_lab.alerting.on_servers.backtest import backtest_on_server, clock_of
        from foundation_lab.formats.servers.connection import address_of
        from foundation_lab.formats.servers.period import QueryPeriod

        url, period = address_of(given), QueryPeriod.of(last, start, end)
        return _Source(given, clock_of(period), None, partial(backtest_on_server, url, period))
    if last is not None or end is not None:
        refuse("--last and --end require a server URL, such as http://localhost:9090.")
    folder, recording = load_recording(given)
    return _Source(folder, _clock(recording, start), recording, partial(_replayed, recording))


def _replayed(
    recording: Recording, sets: _Sets, to: Recipients | None, prometheus: int | None
) -> dict[str, AlertHistory]:

    return {
        name: lab.feed_events(recording, rules=own, recipients=to, prometheus=prometheus).alerts
        for name, own in sets.items()
    }


def _sets(
    recording: Recording | None, folder: Path, paths: list[Path], *, together: bool
) -> dict[str, list[Any]]:
    """Return the sets of rules to evaluate, by name."""
    from foundation_lab.scenario.sections.alerts.alert_rules import recorded_rules

    if not paths:
        if recording is None:
            refuse("No rules specified. Pass a rule file after the URL.")
        if recorded := recorded_rules(recording.facts.scenario):
            return {"recorded rules": recorded}
        message = f"{folder}: The recorded scenario has no alert rules. Pass a rule file."
        raise InvalidFile(message)
    sets: dict[str, list[Any]] = {}
    for path in dict.fromkeys(paths):
        own = sets.setdefault("all files" if together and len(paths) > 1 else str(path), [])
        own += _rules_in(path)
    return sets


def _rules_in(path: Path) -> list[Any]:
    """Return the rules in a file or folder; an unusable file in a folder gets a note."""
    from foundation_lab.lab import read_rules

    if not path.is_dir():
        return read_rules(path, note)
    found = []
    for file in sorted(each for end in ("yaml", "yml", "rules") for each in path.glob(f"*.{end}")):
        try:
            found += read_rules(file, note)
        except InvalidFile as error:
            note(f"Skipped a file: {error}")
    if not found:
        refuse(
            f"No usable rule files (*.yaml, *.yml, *.rules) found in {path}. Pass the files "
            "explicitly."
        )
    return found


def _varied(sets: Mapping[str, list[Any]], options: list[str]) -> dict[str, list[Any]]:
    from foundation_lab.alerting.on_series.rules import alert_rules
    from foundation_lab.alerting.variation import has_threshold, vary

    settings: dict[str, list[str]] = {}
    for option in options:
        key, _, values = option.partition("=")
        if not values:
            refuse(f"--vary expects KEY=VALUES, such as for=1m,5m, got {option!r}.")
        settings.setdefault(key.strip(), []).extend(each.strip() for each in values.split(","))
    found: dict[str, list[Any]] = {}
    for name, rules in sets.items():
        try:
            tried = vary(rules, settings)
        except ValueError as error:
            refuse(f"--vary: {error}")
        found |= {f"{name} {each}" if len(sets) > 1 else each: own for each, own in tried.items()}
        fixed = [rule.name for rule in alert_rules(rules) if not has_threshold(rule)]
        if fixed and "threshold" in settings:
            note(f"No threshold to vary in {', '.join(fixed)}")
    return found


def _clock(recording: Recording, start: str | None) -> WallClock:
    """Return the clock of a recording, or one that begins at the date of ``--start``."""
    from foundation_lab.units.clock import WallClock, latest

    first = recording.clock.start if start is None else latest(start)
    if not isinstance(first, datetime):
        if start is None:
            return recording.clock
        refuse(f"--start must be a timestamp such as 2026-01-31T12:00:00Z, got {start!r}.")
    return WallClock.of(first.replace(tzinfo=first.tzinfo or UTC), recording.facts.until)


def _recipients(file: Path, clock: WallClock) -> Recipients:
    from foundation_lab.scenario.sections.alerts.alertmanager import recipients_in

    to = recipients_in(file, note)
    if clock.start is None and any(map(_has_intervals, to.routes)):
        note(
            "The recording has no date, so time intervals assume that it starts on Thursday, "
            "1970-01-01 00:00 UTC. Set the date with --start."
        )
    return replace(to, start=clock.start)


def _has_intervals(route: Route) -> bool:
    own = route.mute_time_intervals or route.active_time_intervals
    return bool(own) or any(map(_has_intervals, route.routes))


def _draw(found: Assessment, file: Path) -> None:
    from foundation_lab.output.ownership import ALERT_SETTINGS
    from foundation_lab.output.pages import write_page
    from foundation_lab.output.reservation import reserved
    from foundation_lab.reporting.charts import alert_settings

    with reserved(file, ALERT_SETTINGS, cli=True) as output, warnings_said():
        write_page(output, lambda: alert_settings(found).to_html(div_id="alert-settings"))
    say(f"figure   {output.path}")


def _incidents(recording: Recording | None, given: str, clock: WallClock) -> list[Incident]:
    """Return the injected faults, the incidents that are found, or those in a table."""
    from foundation_lab.alerting import known_faults
    from foundation_lab.scenario.sections.alerts.incidents import incidents_in

    if given == "found":
        return _find_incidents(recording)
    if given != "faults":
        return incidents_in(Path(given), clock, note)
    if recording is None:
        refuse("A server has no injected faults. Pass an incident table with --incidents FILE.")
    found = known_faults(recording)
    if not found:
        raise InvalidFile(
            "No faults were injected in this recording. Pass an incident table with --incidents "
            "FILE, or detect incidents with --incidents found."
        )
    return found


def _find_incidents(recording: Recording | None) -> list[Incident]:
    """Return the incidents of `lab.investigate`."""
    from foundation_lab.alerting import Incident
    from foundation_lab.investigation import investigate

    if recording is None:
        refuse(
            "Incident detection is not supported on a server. Pass an incident table with "
            "--incidents FILE."
        )
    found = investigate(recording)
    if found.incidents.is_empty():
        note(
            f"No incidents were found, so every alert counts as a false alarm. {found.sentences[0]}"
        )
    return [Incident(*row) for row in found.incidents.select("start", "end", "symptom").rows()]
