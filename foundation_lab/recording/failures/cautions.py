"""The caution on work whose fields contradict the outcome with which it is counted.

A span with ``status=500`` succeeds unless it raises or sets an outcome. That rule stays, and every
result on such work shows the `Recording.with_failures` line that counts it. A run has one such
caution, so that pasting one line corrects all of its streams.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab._interface.literals import literal
from foundation_lab.formatting import count_text, first_few, joined
from foundation_lab.presentation.prose import Note, code
from foundation_lab.recording.calls import IMPORTED, SCHEMA, imported_calls
from foundation_lab.recording.declared_failures import verdicts_on
from foundation_lab.recording.entities.tables import once_per_recording
from foundation_lab.recording.failures.imported import CALLS
from foundation_lab.recording.schema import CLIENT_ERRORS
from foundation_lab.recording.traces.attributes import (
    add_by_sequence,
    attribute_values,
    keys_matching,
)
from foundation_lab.recording.work.custom_events import own_ends, own_work_of
from foundation_lab.recording.work.kinds import work_of
from foundation_lab.tables.roles import statuses
from foundation_lab.tables.roles.failure_marks import (
    ROLE_OF_NAME,
    Mark,
    any_of,
    condition_of,
    marks_in,
    needed_for,
    role_of,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from foundation_lab.recording.aggregates.aggregates import Aggregates
    from foundation_lab.recording.recording import Recording

_LISTED: Final = 3
"""The streams that the caution names, so that it stays one readable sentence."""

_MARKING_KEY: Final = "(?i)" + "|".join("[ _-]?".join(name) for name in ROLE_OF_NAME)
"""The attributes that may mark a failure. The importers have judged those with dotted names."""

_RECORDED: Final = 'pl.col("outcome") != "ok"'


class _Dispute(NamedTuple):
    """The rows of one kind of work that its `fields` contradict, and the `condition` to declare."""

    fields: list[str]
    uncounted: int
    miscounted: int
    condition: str
    has_gaps: bool


def cautions_on_failures(run: Recording, kinds: Iterable[str] | None = None) -> list[Note]:
    """Return the run's caution, if it has one that concerns any of the named kinds of work."""
    disputed, caution = _caution(run)
    return [caution] if disputed.intersection(disputed if kinds is None else kinds) else []


def caution_on_totals(run: Aggregates, kind: str, failed: int) -> Note | None:
    """Return the caution for aggregates, in which `failed` of a span or custom event failed."""
    groups = run.groups(f"{kind}.stop" if f"{kind}.stop" in run.counts else kind)
    tallies: dict[str, Counter[str | float]] = defaultdict(Counter)
    for group in groups:
        for name in filter(role_of, group.labels):
            tallies[name].update(group.labels[name])
        for name in filter(role_of, group.measurements):
            moments = group.measurements[name].moments  # only the extremes are exact
            tallies[name].update({moments.low, moments.high} if moments.count else ())
    stopped_failures = failed - run.counts.get(f"{kind}.exception", 0)
    columns = (pl.Series(name, list(tally), strict=False) for name, tally in tallies.items())
    for mark in marks_in(column for column in columns if column.name != "outcome"):
        count = sum(tallies[mark.name][value] for value in mark.bad) - stopped_failures
        if count > 0:
            return Note(
                f"counted at least {_amount({kind: count})} as successful despite a sign of "
                f"failure in {code(mark.name)}",
                'set `outcome="error"` for failures, or keep the events and use `with_failures`',
            )
    return None


@once_per_recording
def _caution(run: Recording) -> tuple[frozenset[str], Note]:
    """Return the kinds of work that are disputed, and the caution on all of them."""
    disputes, columns = {}, {}
    for name, work in own_work_of(run).items():
        rows = own_ends(run, work)
        columns[name] = rows.columns
        if len(rows) and (
            found := _dispute(
                run,
                rows,
                marks_in(rows.drop("outcome")),
                _harmless_errors(rows, is_span=work.start is not None),
            )
        ):
            disputes[name] = found
    if imported_calls(run) and (found := _dispute_of_calls(run)):
        disputes[CALLS] = found
    if not disputes:
        return frozenset(), Note("")
    fields = list(dict.fromkeys(field for each in disputes.values() for field in each.fields))
    clauses, has_gaps = [], any(each.has_gaps for each in disputes.values())
    if counts := {name: each.uncounted for name, each in disputes.items() if each.uncounted}:
        names = joined([code(field.removeprefix("event.")) for field in fields])
        gaps = "a missing value or " if has_gaps else ""
        sign = f"{gaps}a sign of failure in {names}"
        clauses.append(f"{_amount(counts)} as successful despite {sign}")
    if counts := {name: each.miscounted for name, each in disputes.items() if each.miscounted}:
        clauses.append(
            f"{_amount(counts)} as failed despite a sign of success in `outcome` or `error`"
        )
    # A condition applies to all work that has one of its fields, and all work has an `error`.
    if own_fields := {*fields} - {"error"}:
        is_shared = any(
            own_fields.intersection(columns[name]) for name in columns.keys() - disputes.keys()
        )
    else:
        is_shared = len(work_of(run)) > len(disputes)
    line = "run" + "".join(
        f".with_failures({each})" for each in _conditions(disputes, is_shared=is_shared)
    )
    when = "if they failed" if has_gaps else "to correct this"  # a cache hit may have no status
    return frozenset(disputes), Note(
        f"counted {', and '.join(clauses)}", f"{when}, analyse {code(line)}"
    )


def _dispute(
    run: Recording, rows: pl.DataFrame, marks: list[Mark], harmless: list[str]
) -> _Dispute | None:
    """Compare the outcomes of some rows with the marks, and with the errors that are `harmless`."""
    if not (harmless or any(mark.bad for mark in marks)):
        return None
    is_ok = rows["outcome"] == "ok"
    is_open = verdicts_on(run.facts.failures, rows["sequence"]).is_null()
    successes, excused = rows.filter(is_ok & is_open), rows.filter(is_ok & ~is_open)
    marks, uncounted = needed_for(marks, successes)
    miscounted = int((~is_ok & is_open & rows["error"].is_in(harmless)).sum())
    if not (uncounted or miscounted):
        return None
    # The line must not undo an earlier declaration that, say, a 503 is expected.
    marks = [
        mark._replace(
            bad=mark.bad - ({*excused[mark.name].unique()} - {*successes[mark.name].unique()})
        )
        for mark in marks
    ]
    terms = [condition_of(marks)] if marks else []
    failures = rows.filter(~is_ok)
    if miscounted:
        terms.append(
            f'({_RECORDED}) & ~pl.col("error").is_in({literal(harmless)}, nulls_equal=True)'
        )
    elif run.facts.is_simulated or needed_for(marks, failures)[1] < len(failures):
        terms.append(_RECORDED)  # or it would excuse the other failures, also those of a rerun
    has_gaps = any(None in mark.bad and successes[mark.name].has_nulls() for mark in marks)
    return _Dispute([mark.name for mark in marks], uncounted, miscounted, any_of(terms), has_gaps)


def _harmless_errors(rows: pl.DataFrame, *, is_span: bool) -> list[str]:
    """Return the errors of failed work that read like a success, such as ``none`` or ``200``."""
    errors = rows.filter(outcome="error")["error"].drop_nulls().unique().sort().to_list()
    words = {*statuses.NO_ERROR}
    if is_span:
        # A span records ``outcome=False`` as the error "False". It records both ``outcome=True``
        # and ``error=True`` as "True", but only the former leaves no successes.
        words -= {"false", "no"}
        words |= set() if "ok" in rows["outcome"] else {"true"}
        words |= {
            str(int(status))
            for status in HTTPStatus
            if HTTPStatus.OK <= status < HTTPStatus.BAD_REQUEST
        }
    return [error for error in errors if error.lower() in words]


def _dispute_of_calls(run: Recording) -> _Dispute | None:
    """Return what the attributes and errors of imported calls say against their outcomes."""
    keys = [key for key in keys_matching(run, _MARKING_KEY) if key not in SCHEMA]
    # A 404 has an error without being a failure, and a period lacks the note that tells of them.
    errors_decide = run.facts.whole_run is None and not any(
        CLIENT_ERRORS in note for note in run.facts.notes
    )
    calls = pl.concat(
        run.lazy_table(name).select("sequence", "outcome", "error")
        for name in IMPORTED
        if name in run.counts
    )
    if errors_decide:
        errors = calls.filter(outcome="ok").select("error").drop_nulls().unique()
        texts = errors.collect(engine="streaming").to_series()
        errors_decide = len(texts) > 0 and not texts.str.starts_with("HTTP ").any()
    if not (keys or errors_decide):
        return None
    rows = calls.collect(engine="streaming")
    rows = add_by_sequence(rows, attribute_values(run, keys)) if keys else rows
    # An attribute is often set by only some of the services, so its absence means nothing.
    marks = marks_in(rows.select(*keys, *["error"] * errors_decide))
    return _dispute(run, rows, [mark._replace(bad=mark.bad - {None}) for mark in marks], [])


def _amount(counts: Mapping[str, int]) -> str:
    total = sum(counts.values())
    if len(counts) > 1:
        return f"{total:,} events of {first_few(map(code, counts), _LISTED)}"
    (name,) = counts
    return count_text(total, "call" if name == CALLS else f"{code(name)} event")


def _conditions(disputes: Mapping[str, _Dispute], *, is_shared: bool) -> list[str]:
    """Return the conditions that settle all disputes, and leave any other work alone."""
    kinds = defaultdict(list)
    for name, dispute in disputes.items():
        kinds[dispute.condition].append(name)
    if len(kinds) == 1 and not is_shared:
        return list(kinds)
    # A field may have another type in each kind of work, so each condition has a call of its own.
    return [
        f'pl.when(pl.col("work").is_in({literal(names)})).then({condition})'
        for condition, names in kinds.items()
    ]
