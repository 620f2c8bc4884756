"""Applies a run's `FollowedWork` to its rows of unfinished work."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.recording.aggregates.followed import unpacked
from foundation_lab.stream_metrics.items import DECIMALS, ROUNDING, State

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from foundation_lab.recording.manifest.followed_work import Estimate, FollowedWork, StateName
    from foundation_lab.recording.manifest.schema import Facts
    from foundation_lab.stream_metrics.items import Numbers

NEVER_ENDED: Final = (State.STUCK, State.OVERDUE)
"""The states of the work that is stuck, or looks so."""


class FinalStates(NamedTuple):
    """The `Items.state` and the `Items.final` duration of some unfinished items."""

    state: Numbers
    final: Numbers


def of_rows(followed: FollowedWork, starts: Numbers, until: float) -> FinalStates:
    """Return what became of the items with these ascending starts. An excerpt may lack some."""
    state = np.full(len(starts), State[followed.rest], np.uint8)
    return overlaid(FinalStates(state, until - starts + followed.seconds), followed.items, starts)


def in_turn(followed: FollowedWork, starts: Numbers, ids: pl.Series) -> Numbers:
    """Return which item takes each result of `of_rows`, which cannot tell equal starts apart.

    It hands out their results in the order of `FollowedWork.ids`. If messages ``a``, ``b`` and
    ``c`` were published together, and ``c`` and then ``a`` have ended, that order is ``[2, 0, 1]``.
    """
    turn = pl.int_range(pl.len()).over("id")  # the spans of a request share its id
    listed = pl.DataFrame({"id": followed.ids}).with_columns(turn=turn).with_row_index("rank")
    own = ids.to_frame("id").with_columns(turn=turn)
    ranks = own.join(listed, ["id", "turn"], "left", maintain_order="left")["rank"]
    return np.lexsort((ranks.fill_null(len(listed)).to_numpy(), starts.round(DECIMALS)))


def overlaid(base: FinalStates, items: Mapping[StateName, bytes], starts: Numbers) -> FinalStates:
    """Return `base`, with the states and durations of the listed `items` in their rows."""
    state, final = base.state.copy(), base.final.copy()
    unclaimed = np.arange(len(starts))
    for name, pairs in items.items():
        found, places = places_of(pairs, starts[unclaimed])
        state[unclaimed[places]], final[unclaimed[places]] = State[name], unpacked(pairs)[1][found]
        unclaimed = np.delete(unclaimed, places)
    return FinalStates(state, final)


def state_of_overdue(facts: Facts, kind: str, group: str) -> State:
    """Return the state of the requests, messages, sessions or spans that `overdue` finds stuck."""
    # Up to version 0.10.0, a drain phase that confirmed the heuristic stored nothing.
    is_in_doubt = any(each.is_about(kind, group) for each in facts.estimates)
    return State.STUCK if facts.is_drained and not is_in_doubt else State.OVERDUE


def is_all_unknown(estimates: Iterable[Estimate], kind: str, group: str) -> bool:
    """Return whether none of a group's unfinished work counts as merely cut off.

    Age cannot tell which items of a suspect are harmless. In a retry storm, the requests in flight
    are all younger than the timeout, and nearly all of them are about to fail.
    """
    return any(each.is_about(kind, group) and each.overdue == each.in_flight for each in estimates)


def has_stored_verdicts(facts: Facts) -> bool:
    """Return whether a run states what became of its suspects; `sim.recording` does not."""
    return bool(facts.estimates or facts.is_drained or facts.followed)


def places_of(pairs: bytes, starts: Numbers) -> tuple[Numbers, Numbers]:
    """Return the indices of the `packed` items that are among `starts`, and their places there."""
    wanted, durations = unpacked(pairs)
    # These starts were computed from end times, and have the rounding errors of those.
    slack = ROUNDING + 4 * np.spacing((wanted + durations).max(initial=0))
    firsts = starts.searchsorted(wanted - slack)
    order = firsts.argsort(kind="stable")
    firsts, padded = firsts[order], np.append(starts, np.inf)
    is_present = padded[firsts] <= wanted[order] + slack
    order, firsts = order[is_present], firsts[is_present]
    # Items that started together take their places in the order in which they are listed: first
    # places of [4, 4, 4, 9] become [4, 5, 6, 9].
    places = firsts + np.arange(len(firsts)) - firsts.searchsorted(firsts)
    fits = padded[places.clip(max=len(starts))] <= wanted[order] + slack
    return order[fits], places[fits]
