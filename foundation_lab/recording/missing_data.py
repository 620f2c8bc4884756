"""What a recording lacks if it covers less than it seems to.

Figures describe the data that is there, and repeat a caution from `Facts._all_cautions`. A limit is
met only if it holds whatever is missing. Unread records and dropped iterations are a known amount,
which gives bounds, but a missing end can contain anything.

A model that stops itself, or an application that shuts down cleanly, lacks nothing.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from foundation_lab.recording.schema import CHECKPOINT, Caution
from foundation_lab.units.formatting import count_text, share_text

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.prose import Note
    from foundation_lab.recording.schema import Facts

INTERRUPTED: Final = Caution(
    "interrupted",
    "the run was interrupted, so the results cover only a part of it",
    "run it again to the end",
)
UNREAD: Final = "unread_records"
DROPPED: Final = "dropped_iterations"

IN_BRIEF: Final = {
    INTERRUPTED.kind: "the run was interrupted",
    CHECKPOINT.kind: "the recording is incomplete",
    UNREAD: "some records could not be read",
    DROPPED: "the load test dropped iterations",
}
"""A clause for a headline, for each kind of missing data."""


def on_unread_records(count: int) -> Caution:
    """Return the caution on an import that lacks some of its files' records."""
    text = f"the results leave out {count_text(count, 'record')} that could not be read"
    advice = '`facts.unread` gives the reasons; to judge the rest, read with `unread="accept"`'
    return Caution(UNREAD, text, advice)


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
    return why_end_is_missing(facts._all_cautions) is not None


def why_end_is_missing(cautions: Iterable[Caution]) -> str | None:
    """Return a clause on the missing end of a run, given its cautions."""
    ends = INTERRUPTED.kind, CHECKPOINT.kind
    return next((IN_BRIEF[each.kind] for each in cautions if each.kind in ends), None)


def why_work_is_missing(facts: Facts) -> str | None:
    """Return a clause on the unread records or dropped iterations of an import."""
    return next((IN_BRIEF[kind] for kind in gaps_in(facts) if kind in {UNREAD, DROPPED}), None)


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
