"""Finds the work whose fields contradict its outcome, such as a success with ``status=500``."""

from __future__ import annotations

from http import HTTPStatus
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab._interface.literals import literal
from foundation_lab.recording.cache.remembered import once_per_recording
from foundation_lab.recording.calls.table import IMPORTED, SCHEMA, imported_calls
from foundation_lab.recording.manifest.declared_failures import verdicts_on
from foundation_lab.recording.manifest.schema import CLIENT_ERRORS
from foundation_lab.recording.missing_data.unknown_outcomes import have_failed
from foundation_lab.recording.traces.attributes import (
    add_by_sequence,
    attribute_values,
    keys_matching,
)
from foundation_lab.recording.work.custom_events import own_ends, own_work_of
from foundation_lab.tables.roles import statuses
from foundation_lab.tables.roles.failure_marks import (
    ROLE_OF_NAME,
    FailureMark,
    any_of,
    condition_of,
    marks_in,
    needed_for,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.recording.events import Events

CALLS: Final = "requests"
"""The `work` of imported calls."""

_MARKING_KEY: Final = "(?i)" + "|".join("[ _-]?".join(name) for name in ROLE_OF_NAME)
"""The attributes that may mark a failure. The importers have judged those with dotted names."""

_RECORDED: Final = 'pl.col("outcome") != "ok"'


class Dispute(NamedTuple):
    """The rows of one kind of work that its `fields` contradict, and the `condition` to declare."""

    fields: list[str]
    uncounted: int
    miscounted: int
    condition: str
    has_gaps: bool


@once_per_recording
def disputes_in(run: Events) -> Mapping[str, Dispute]:
    """Return the dispute over each kind of work that has one, by the name of that kind."""
    disputes = {}
    for name, work in own_work_of(run).items():
        rows = own_ends(run, work)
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
    return disputes


def _dispute(
    run: Events, rows: pl.DataFrame, marks: list[FailureMark], harmless: list[str]
) -> Dispute | None:
    """Compare the outcomes of some rows with the marks, and with the errors that are `harmless`."""
    if not (harmless or any(mark.bad for mark in marks)):
        return None
    is_ok = ~have_failed(rows)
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
    return Dispute([mark.name for mark in marks], uncounted, miscounted, any_of(terms), has_gaps)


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


def _dispute_of_calls(run: Events) -> Dispute | None:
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
