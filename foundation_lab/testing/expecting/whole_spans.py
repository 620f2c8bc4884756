"""Lets counts and sequences take each span once under its bare name.

The name ``mail.send`` matches both ``mail.send.start`` and ``mail.send.stop``, so one call would
satisfy a check for two. One of the two events therefore stands for the span. That is its start, so
that an unfinished span counts too. If the start does not match, or lacks a field that the check
asks for, it is the end:

    assert_count("mail.send", exactly=2)                         two starts
    assert_count("mail.send", status=503, exactly=2)             two ends, if `span.set` adds it
    assert_sequence(["mail.send", ("mail.send", {"status": 200})])             two ends

A name with an ending, or with a wildcard, selects events and not spans.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.telemetry.pattern import without_span_ending
from foundation_lab.testing.expecting.expected_event import ABSENT

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.expecting.expected_event import Wanted

TAKEN_ONCE: Final = "a span counts only once, and its other event stands for it"
"""Why a record with matching fields was passed over, for a failure message."""


class WholeSpans:
    """Chooses the event that stands for each span, for the events that one check wants."""

    def __init__(self, wanted: Sequence[Wanted]) -> None:
        self._wanted = wanted
        self._taken_at_start: set[str] = set()
        self._passed_over: set[int] = set()

    def see(self, record: Record) -> None:
        """Process the next record."""
        naming = [each for each in self._wanted if _names_the_span(each, record)]
        if not naming:
            return
        span = record["span_id"]
        if not record.name.endswith(".start"):
            if span in self._taken_at_start:
                self._taken_at_start.remove(span)
                self._passed_over.add(record.sequence)
        elif _start_decides(naming, record):
            self._taken_at_start.add(span)
        else:
            self._passed_over.add(record.sequence)

    def hides(self, record: Record, wanted: Wanted) -> bool:
        """Return whether the other event of a record's span is the one that `wanted` may take."""
        return record.sequence in self._passed_over and _names_the_span(wanted, record)


def _names_the_span(wanted: Wanted, record: Record) -> bool:
    """Return whether a record is the start or end of a span that is wanted by its bare name."""
    span = without_span_ending(record.name)
    if span == record.name or "*" in wanted.pattern:
        return False
    return wanted.matches_name(span) and record.get("span_id") is not None


def _start_decides(naming: list[Wanted], start: Record) -> bool:
    """Return whether a span's start matches something, and nothing has to wait for its end."""
    unmatched = [each for each in naming if not each.matches(start)]
    needs_the_end = any(
        each.where is not None or any(got is ABSENT for _, got in each.difference(start).values())
        for each in unmatched
    )
    return len(unmatched) < len(naming) and not needs_the_end
