"""Tries the repairs of a filter on the events that its check observed."""

from __future__ import annotations

from contextlib import suppress
from itertools import islice
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from foundation_lab.tables.roles.statuses import means_failure, of_word
from foundation_lab.testing.time_limits import is_surely_a_limit, limit_in
from foundation_lab.testing.vacuity.predicates import compared_texts
from foundation_lab.testing.vacuity.repairs.fields import of_absent_field
from foundation_lab.testing.vacuity.repairs.repair import Repair, source_of, with_fields, with_name
from foundation_lab.testing.vacuity.repairs.spans import of_span
from foundation_lab.testing.vacuity.repairs.values import of_value

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.testing.vacuity.repairs.repair import FilterCall
    from foundation_lab.testing.vacuity.subject import CheckedRun

_MOST_REPAIRS: Final = 100
"""Each repair reads the events, and a word may be a part of thousands of distinct messages."""


class Mistake(NamedTuple):
    """A slip in a filter: the reason with the corrected line, and whether nothing could match."""

    advice: str
    is_certain: bool


def mistake_in(wanted: Wanted, subject: CheckedRun, call: FilterCall) -> Mistake | None:
    """Return the slip in a filter that matched nothing, if it has one."""
    if mistake := _time_limit_as_field(wanted, subject, call):
        return mistake
    repair = repair_of(wanted, subject)
    return None if repair is None else Mistake(repair.advice(call), repair.is_certain)


def repair_of(wanted: Wanted, subject: CheckedRun) -> Repair | None:
    """Return the first repair with which an observed event would have matched."""
    repairs = islice(_repairs(wanted, subject), _MOST_REPAIRS if subject.keeps_events else 0)
    # The test's matchers may raise for values that they would never meet, and it has passed.
    with suppress(Exception):
        for repair in repairs:
            if any(map(repair.is_shown_by, subject.records(repair.wanted))):
                return repair
    return None


def _time_limit_as_field(wanted: Wanted, subject: CheckedRun, call: FilterCall) -> Mistake | None:
    """Return a mistake if a keyword such as `timeout` was meant as the check's time limit."""
    for name in wanted.keywords:
        value = wanted.fields.get(name)
        limit = limit_in(name, value)
        if limit is None or name in subject.possible_fields(wanted):
            continue
        # No event is needed as evidence, since the check may have ended too early to see one.
        if is_surely_a_limit(name) or subject.knows(wanted):
            has_limit = call.function.startswith(("assert", "refute"))
            written = {"within": source_of(limit)} if has_limit else {}
            advice = (
                f"{name}= filters on a field, and is not a time limit. Did you mean "
                f"{call.line(with_fields(wanted, name, {}), written)}? If the field is intended, "
                f"pass it in a dict: {{{name!r}: {source_of(value)}}}."
            )
            return Mistake(advice, is_surely_a_limit(name) and subject.knows(wanted))
    return None


def _repairs(wanted: Wanted, subject: CheckedRun) -> Iterator[Repair]:
    yield from _of_synonyms(wanted, subject)
    for each in (wanted, *_comparisons_in(wanted)):
        yield from of_span(each, subject)
        for field, value in each.fields.items():
            if field in subject.possible_fields(each):
                yield from of_value(each, field, subject)
            elif value is not None and limit_in(field, value) is None:
                yield from of_absent_field(each, field, subject)


def _of_synonyms(wanted: Wanted, subject: CheckedRun) -> Iterator[Repair]:
    """Yield the filter with a recorded name for the same failure: `.failed` for `.error`."""
    stem, _, word = wanted.pattern.rpartition(".")
    if means_failure(word) and not subject.knows(wanted) and stem not in subject.spans:
        for name in subject.custom_events:
            other_stem, _, other = name.rpartition(".")
            if other_stem == stem and of_word(other) == of_word(word):
                yield Repair(f"no event {wanted.pattern!r} was emitted", with_name(wanted, name))


def _comparisons_in(wanted: Wanted) -> Iterator[Wanted]:
    """Yield the plain filter for each predicate that only compares a field with a text."""
    for field, predicate in (*wanted.conditions.items(), (None, wanted.where)):
        for name, text in compared_texts(predicate, field, is_sole=True):
            yield with_fields(wanted if field else replace(wanted, where=None), name, {name: text})
