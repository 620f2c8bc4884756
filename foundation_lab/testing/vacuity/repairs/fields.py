"""Repairs of a field that none of the events has.

Optional fields are absent from healthy runs, so absence needs further evidence: a similar field
has the value, the events' classes exclude the field, or the events are failures themselves.
"""

from __future__ import annotations

import re
from functools import partial
from typing import TYPE_CHECKING, Final

from foundation_lab.tables.roles.statuses import means_failure
from foundation_lab.telemetry.event import catalogue
from foundation_lab.telemetry.spelling import is_inflected
from foundation_lab.testing.vacuity.repairs.repair import Repair, with_fields
from foundation_lab.testing.vacuity.repairs.values import of_value

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.expected_event import Wanted
    from foundation_lab.testing.vacuity.subject import CheckedRun

_FILLERS: Final = frozenset(
    {"id", "name", "number", "no", "code", "key", "type", "text", "message", "is", "http"}
    | {"s", "ms", "seconds"}
)
"""Words that leave a field's meaning as it is, unlike "previous" in ``previous_state``."""

_SYNONYMS: Final = (
    {"status", "state", "outcome", "result"},
    {"error", "err", "exception", "reason", "message", "msg"},
    {"kind", "type"},
    {"ok", "success"},
    {"duration", "latency", "elapsed"},
)


def of_absent_field(wanted: Wanted, field: str, subject: CheckedRun) -> Iterator[Repair]:
    """Yield the filter with other fields in the place of an absent one, and then without it."""
    value, reason = wanted.fields[field], f"these events have no field {field!r}"
    events = list(filter(wanted.matches_name, subject.event_names))
    are_failures = all(map(_is_a_failure, events))
    are_declared = all(each in catalogue and each not in subject.custom_events for each in events)
    others = [other for other in subject.own_fields(wanted) if other not in wanted.fields]
    is_specific = not isinstance(value, bool) and isinstance(value, str | int | float | type)
    is_wildcard = not callable(value) and (field not in wanted.conditions or _fits_anything(value))
    # `password=ANY` asks whether the field exists, which is sound for a failure too.
    is_excluded = are_declared or (are_failures and not is_wildcard)
    for other in others:
        is_similar = _are_alike(field, other, wanted.pattern)
        # An expected `error=ANY` is no slip for a `reason` or `message` of a healthy event.
        is_synonym = any({field, other} <= group for group in _SYNONYMS)
        is_similar |= is_synonym and (are_failures or not is_wildcard)
        if is_similar or (is_excluded and is_specific):
            moved = with_fields(wanted, field, {other: value})
            yield Repair(reason, moved, requires=partial(_is_set, other) if is_wildcard else None)
            for repair in of_value(moved, other, subject):
                yield repair._replace(reason=reason, is_certain=False)
    if isinstance(value, dict) and value and value.keys() <= set(others):  # as in `metadata={...}`
        yield Repair(reason, with_fields(wanted, field, value))
    if is_excluded:
        yield Repair(reason, with_fields(wanted, field, {}))


def _are_alike(field: str, other: str, event: str) -> bool:
    """Return whether two fields differ only in grammar, or in words that add nothing.

    >>> [_are_alike("state", other, "job.done") for other in ("jobState", "state_id", "old_state")]
    [True, True, False]
    """
    ones, others = _words(field), _words(other)
    is_shortened = ones <= others or others <= ones
    shares_a_word = is_shortened or bool((ones & others) - _FILLERS)
    implied = _FILLERS | _words(event)
    return (shares_a_word and ones ^ others <= implied) or is_inflected(field, other)


def _words(name: str) -> set[str]:
    return {word.casefold() for word in re.split(r"[\W_]+|(?<=[a-z])(?=[A-Z])", name) if word}


def _is_a_failure(event: str) -> bool:
    ending = event.rpartition(".")[2]
    return means_failure(ending) or means_failure(ending.rpartition("_")[2])


def _fits_anything(value: object) -> bool:
    return value is ... or (value == object()) is True


def _is_set(field: str, record: Record) -> bool:
    return bool(record.get(field))
