"""Repairs of a filter that expects a span to end differently than spans do.

A span emits ``.start``, and then ``.exception`` if it raises or else ``.stop``. Either ending can
be a failure, which its fields `outcome`, `error` and `kind` describe.
"""

from __future__ import annotations

from functools import partial
from itertools import permutations
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from foundation_lab.tables.roles.statuses import of_word
from foundation_lab.telemetry.call_parts import OUTCOMES
from foundation_lab.telemetry.record import AdHoc
from foundation_lab.testing.audit_notes import is_audited
from foundation_lab.testing.vacuity.repairs.repair import Repair, may_match, with_fields, with_name
from foundation_lab.testing.vacuity.repairs.values import of_value

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.testing.vacuity.subject import CheckedRun

_ENDINGS: Final = ("exception", "stop")
_OF_A_FAILURE: Final[tuple[str, ...]] = ("outcome", "kind", "error")
_MEANT_ENDINGS: Final = {
    **dict.fromkeys(("begin", "began"), "start"),
    **dict.fromkeys(("end", "ended", "finish", "finished", "done"), "stop"),
    **dict.fromkeys(("raise", "raised"), "exception"),
}
_HOW_SPANS_END: Final = "a span emits '.exception' if it raises, and otherwise '.stop'"


def of_span(wanted: Wanted, subject: CheckedRun) -> Iterator[Repair]:
    """Yield the filter with a span's real ending, or its real description of a failure."""
    yield from _of_failure_fields(wanted, subject)
    stem, _, ending = wanted.pattern.rpartition(".")
    for span in subject.spans:
        if ending in {"start", *_ENDINGS} and wanted.matches_name(f"{span}.{ending}"):
            for other in (each for each in _ENDINGS if each != ending):
                yield from _of_ending(wanted, with_name(wanted, f"{span}.{other}"), subject)
    if stem in subject.spans and ending not in _ENDINGS and not subject.knows(wanted):
        yield from _of_invented_ending(wanted, stem, ending)


def why_exceptions_escape(rule: Wanted, subject: CheckedRun) -> str | None:
    """Return a reason if a rule requires every ``.stop`` to succeed, but a span has raised."""
    for span in subject.spans:
        raised = with_name(rule, f"{span}.exception")
        if not rule.matches_name(f"{span}.stop") or rule.matches_name(raised.pattern):
            continue
        for record in subject.records(raised):
            if may_match(raised, _as_success(record)) and not may_match(raised, record):
                return f"{_HOW_SPANS_END}. Also check never({raised.pattern!r})."
    return None


def _of_ending(wanted: Wanted, moved: Wanted, subject: CheckedRun) -> Iterator[Repair]:
    if wanted.pattern.endswith(".start"):
        if not wanted.fields.keys() <= subject.possible_fields(wanted):
            yield Repair("a span has these fields only when it ends", moved)
        return
    if wanted.where is not None or wanted.fields.keys() & _OF_A_FAILURE:
        for each in (moved, *(repair.wanted for repair in _of_failure_fields(moved, subject))):
            yield Repair(_HOW_SPANS_END, each, requires=partial(_matches_only_as_failure, each))
    if is_audited() and "outcome" not in wanted.fields and not _only_picks_spans(wanted, subject):
        for outcome in (each for each in OUTCOMES if each not in {"ok", "cancelled"}):
            yield Repair(_HOW_SPANS_END, with_fields(moved, "outcome", {"outcome": outcome}))


def _only_picks_spans(wanted: Wanted, subject: CheckedRun) -> bool:
    """Return whether a filter is a ``.stop`` with only fields that spans have from their start.

    To refute ``charge.stop`` with ``account="a"`` is to say that this charge never completes, which
    is sound. ``status=503`` is set later, so it describes how the charge ends.
    """
    starts = (f"{span}.start" for span in subject.spans if wanted.matches_name(f"{span}.stop"))
    known = (subject.possible_fields(with_name(wanted, start)) for start in starts)
    is_plain = wanted.pattern.endswith(".stop") and wanted.where is None
    return is_plain and wanted.fields.keys() <= set().union(*known)


def _of_invented_ending(wanted: Wanted, span: str, word: str) -> Iterator[Repair]:
    if word in _MEANT_ENDINGS:
        yield Repair(_HOW_SPANS_END, with_name(wanted, f"{span}.{_MEANT_ENDINGS[word]}"))
    if of_word(word) == "error":
        yield Repair(_HOW_SPANS_END, with_name(wanted, f"{span}.exception"))
    for outcome in _outcomes_meant_by(word):
        for ending in _ENDINGS:
            moved = with_name(wanted, f"{span}.{ending}")
            yield Repair(_HOW_SPANS_END, with_fields(moved, "outcome", {"outcome": outcome}))


def _of_failure_fields(wanted: Wanted, subject: CheckedRun) -> Iterator[Repair]:
    ends = (f"{span}.{ending}" for span in subject.spans for ending in _ENDINGS)
    if not any(map(wanted.matches_name, ends)):
        return
    conditions = wanted.conditions
    for field in (each for each in _OF_A_FAILURE if each in conditions):
        yield from of_value(wanted, field, subject)
    for field, other in permutations(_OF_A_FAILURE, 2):
        value = conditions.get(field)
        is_valid = field == "outcome" and value in OUTCOMES
        if isinstance(value, str | type) and value is not str and not is_valid:
            moved = with_fields(wanted, field, {other: value})
            reason = f"a span records this value in {other!r}"
            misses = partial(_misses, wanted)
            for each in (Repair(reason, moved), *of_value(moved, other, subject)):
                yield each._replace(reason=reason, requires=misses, is_certain=False)
    word = conditions.get("outcome")
    if isinstance(word, str) and word not in OUTCOMES:
        reason = f"a span's outcome is one of {', '.join(map(repr, OUTCOMES))}"
        for outcome in _outcomes_meant_by(word):
            yield Repair(reason, with_fields(wanted, "outcome", {"outcome": outcome}))


def _outcomes_meant_by(word: str) -> list[str]:
    """Return the outcomes for a word. A general one, such as "failed", means any failure."""
    meant = of_word(word)
    return [each for each in OUTCOMES if each == meant or (meant == "error" and each != "ok")]


def _misses(wanted: Wanted, record: Record) -> bool:
    return not may_match(wanted, record)


def _matches_only_as_failure(wanted: Wanted, record: Record) -> bool:
    return _misses(wanted, _as_success(record))


def _as_success(record: Record) -> Record:
    """Return the end of a span as it would be had the span succeeded."""
    removed = _OF_A_FAILURE if record.name.endswith(".exception") else ("error",)
    fields = {name: value for name, value in record.fields.items() if name not in removed}
    return replace(record, event=AdHoc(record.name, {}, fields | {"outcome": "ok"}))
