"""What a recording lacks if it covers less than it seems to.

Figures describe the data that is there, and repeat a caution from `Facts._all_cautions`. A limit is
met only if it holds whatever is missing. Unread records, requests in flight, unknown durations and
dropped iterations are a known amount, which gives bounds. A missing end or page can hold anything.

A model that stops itself, or an application that shuts down cleanly, lacks nothing.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from foundation_lab.recording.manifest.schema import CHECKPOINT, Caution
from foundation_lab.units.formatting import count_text, share_text

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.prose import Note
    from foundation_lab.recording.manifest.schema import Facts

INTERRUPTED: Final = Caution(
    "interrupted",
    "the run was interrupted, so the results cover only a part of it",
    "run it again to the end",
)
PARTIAL_ANSWER: Final = Caution(
    "partial_answer",
    "the server has more data than was imported, so the results cover only a part of it",
    'import all pages together; to judge this part alone, read with `unread="accept"`',
)
UNREAD: Final = "unread_records"
IN_FLIGHT: Final = "requests_in_flight"
UNTIMED: Final = "untimed_requests"
DROPPED: Final = "dropped_iterations"

IN_BRIEF: Final = {
    INTERRUPTED.kind: "the run was interrupted",
    CHECKPOINT.kind: "the recording is incomplete",
    PARTIAL_ANSWER.kind: "the server's answer is incomplete",
    IN_FLIGHT: "some requests were still in flight",
    UNREAD: "some records could not be read",
    UNTIMED: "some durations are unknown",
    DROPPED: "the load test dropped iterations",
}
"""A clause for a headline, for each kind of missing data."""


def on_unread_records(count: int) -> Caution:
    """Return the caution on an import that lacks some of its files' records."""
    text = f"the results leave out {count_text(count, 'record')} that could not be read"
    advice = '`facts.unread` gives the reasons; to judge the rest, read with `unread="accept"`'
    return Caution(UNREAD, text, advice)


def on_requests_in_flight(count: int) -> Caution:
    """Return the caution on an import whose files were written before some requests ended."""
    text = f"the results leave out {count_text(count, 'request')} still in flight"
    advice = 'export the data again later; to judge the rest, read with `unread="accept"`'
    return Caution(IN_FLIGHT, text, advice)


def on_untimed_requests(count: int) -> Caution:
    """Return the caution on an import in which only some successful requests have a duration."""
    text = f"latencies leave out {count_text(count, 'successful request')} without a duration"
    return Caution(UNTIMED, text, 'to judge the rest, read with `unread="accept"`')


def on_dropped_iterations(count: int, share: float) -> Caution:
    """Return the caution on a load test that lacked the users or the time for some iterations."""
    text = (
        f"the load test dropped {count_text(count, 'iteration')} ({share_text(share)}), which no "
        "error rate or latency includes"
    )
    return Caution(
        DROPPED,
        text,
        "allow more virtual users or more time, as with `maxVUs` or `maxDuration` in k6",
    )


def gaps_in(facts: Facts) -> dict[str, Note]:
    """Return a run's cautions on missing data, by kind."""
    return {each.kind: each.note for each in facts._all_cautions if each.kind in IN_BRIEF}


def ends_early(facts: Facts) -> bool:
    """Return whether the end of the run is missing, where anything might have happened."""
    return not gaps_in(facts).keys().isdisjoint((INTERRUPTED.kind, CHECKPOINT.kind))


def why_end_is_missing(cautions: Iterable[Caution]) -> str | None:
    """Return a clause on the missing end of a run or of a server's answer, given the cautions."""
    ends = INTERRUPTED.kind, CHECKPOINT.kind, PARTIAL_ANSWER.kind
    return next((IN_BRIEF[each.kind] for each in cautions if each.kind in ends), None)


def why_work_is_missing(facts: Facts) -> str | None:
    """Return a clause on the work that an import is known to lack."""
    kinds = UNREAD, IN_FLIGHT, DROPPED, UNTIMED
    return next((IN_BRIEF[kind] for kind in gaps_in(facts) if kind in kinds), None)


def most_missing(facts: Facts, recorded: int) -> int:
    """Return the most items that a stream may lack, given the number that it has in the whole run.

    Nothing says where an unread record belongs, so all of them may be in any one stream and period.
    k6 drops an iteration when all its users are still waiting, so the requests that it never sent
    are the ones that would have fared worst (coordinated omission).
    """
    share = facts._dropped_share
    dropped = math.ceil(round(recorded * share / (1 - share), 6)) if share < 1 else max(recorded, 1)
    return (facts._unread_records or _unread_in_old_caution(facts)) + dropped


def _unread_in_old_caution(facts: Facts) -> int:
    """Return the number of unread records, which version 0.10.0 stored only in its caution."""
    texts = (each.text for each in facts.cautions if each.kind == UNREAD)
    return int("".join(filter(str.isdigit, next(texts, ""))) or 0)
