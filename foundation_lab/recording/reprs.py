"""Representations of recordings and aggregates as text and as HTML."""

from __future__ import annotations

import html
import warnings
from typing import TYPE_CHECKING

from foundation_lab.errors import DoubtfulUserWarning
from foundation_lab.prose import plain
from foundation_lab.recording.manifest.schema import Facts
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.telemetry.events.simpy import known_unit
from foundation_lab.units.clock import WallClock
from foundation_lab.units.formatting import printable
from foundation_lab.units.model_time import from_seconds

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence


def name_of(facts: Facts) -> str:
    """Return the name of a run for titles; that of its model function if it was given none."""
    function = facts.function
    if function is not None and facts.name == Facts().name and function.name.isidentifier():
        return function.name
    return facts.name


def line(kind: str, facts: Facts, counts: Mapping[str, int]) -> str:
    """Return one line: name, seed, number of events, duration and status; or the real period."""
    events = sum(counts.values())
    if not facts.is_simulated:
        sample = f", {sample_text(facts)}" if facts.sample_rate else ""
        status = "" if facts.status == "complete" else f", {facts.status}"
        return f"<{kind} {facts.name!r}: {events:,} events {period_text(facts)}{sample}{status}>"
    length = _length(facts, counts)
    return (
        f"<{kind} {facts.name!r} seed={facts.seed}: {events:,} events in {length}, {facts.status}>"
    )


def _length(facts: Facts, counts: Mapping[str, int]) -> str:
    """Return the length of a simulation on its own clock, and its start unless that is 0."""
    since, until = (from_seconds(time, facts.time_unit) for time in (facts.since, facts.until))
    unit = known_unit(counts, facts.time_unit)
    units = "units of model time" if unit is None else f"virtual {unit}"
    return f"{until - since:g} {units}" + f" from t={since:g}" * bool(since)


def cautions_on_run(facts: Facts) -> tuple[str, ...]:
    """Return the cautions that every analysis of a run repeats."""
    return (
        *(defect.text for defect in facts.defects),
        *(caution.note for caution in facts._all_cautions),
    )


def sample_text(facts: Facts) -> str | None:
    """Return which share of the traces a recording has, unless it has all."""
    return text_of_sample_rate(facts.sample_rate)


def text_of_sample_rate(rate: float | None) -> str | None:
    """Return a share of the traces in words."""
    return None if rate is None else f"a sample of 1 trace in {float(f'{1 / rate:.4g}'):,g}"


def warn_of_sample(rate: float | None) -> None:
    """Warn the caller of a public function that its counts and rates are those of a sample."""
    if rate:
        message = (
            f"These calls are {text_of_sample_rate(rate)}. Divide counts and rates by {rate:g} to "
            "estimate the totals."
        )
        warnings.warn(message, DoubtfulUserWarning, stacklevel=3)


def fault_changes_text(facts: Facts) -> list[str]:
    """Return the arguments that changed the faults of a run, as one text or none."""
    return [without_secrets(str(facts._fault_changes))] if facts._fault_changes else []


def understood(facts: Facts, most: int = 10) -> list[str]:
    """Return the call that made a run, the first parts of files that were not read, and notes."""
    unread = facts.unread
    if len(unread) > most:
        unread = (*unread[: most - 2], "... (facts.unread and the report list more)", unread[-1])
    call = [] if facts.function is None else [f"made by {facts.function}"]
    call += [f"run with {text}" for text in fault_changes_text(facts)]
    return [
        printable(text) for text in (*call, *(f"not read: {part}" for part in unread), *facts.notes)
    ]


def page(
    kind: str,
    facts: Facts,
    counts: Mapping[str, int],
    numbers: Sequence[str],
    rows: Iterable[tuple[str, Sequence[int]]],
) -> str:
    """Return the content of `line` for a run as HTML, with a table of event names.

    `rows` has each name with its values under the headings `numbers`.
    """
    headings = "".join(
        f"<th style='padding:.5em'>{html.escape(heading)}</th>" for heading in numbers
    )
    body = "".join(
        f"<tr><td style='text-align:left'><code>{html.escape(name)}</code></td>"
        + "".join(f"<td style='padding:.5em'>{number:,}</td>" for number in counted)
        + "</tr>"
        for name, counted in rows
    )
    about = [f"seed {facts.seed}", f"{sum(counts.values()):,} events", _length(facts, counts)]
    about.append(facts.status)
    cautions = "".join(f"<p>{html.escape(plain(each.note))}</p>" for each in facts._all_cautions)
    return (
        f"<div><b>{kind}</b> {' &middot; '.join(map(html.escape, [facts.name, *about]))}"
        f"{cautions}<table><thead><tr><th style='text-align:left'>event</th>{headings}</tr></thead>"
        f"<tbody>{body}</tbody></table></div>"
    )


def period_text(facts: Facts) -> str:
    """Return the period of real events, or its length if it has no dates."""
    if facts.start is None:
        return f"in {facts.until:g} seconds"
    return f"from {WallClock.of(facts.start, facts.until).period(0, facts.until, date=True)}"
