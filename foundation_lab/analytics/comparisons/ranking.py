"""The ranking that chooses the headline of a comparison of runs or sweeps, and of a fault table.

1. A changed verdict on an objective (see `objectives`).
2. Lost work: it fails, gets stuck, stops or is skipped, or it piles up in a growing backlog.
3. Other harm, by the amount of work affected.
4. Gains, and harm within the tolerance. Journeys that skip a step have gained nothing.
5. Changes in load.
"""

from __future__ import annotations

import math
from collections import defaultdict
from enum import IntEnum
from itertools import combinations
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.comparisons.replicates import ratio
from foundation_lab.analytics.stats.decision import is_large_change_of_share
from foundation_lab.analytics.streams.significance import is_far_less_work
from foundation_lab.recording.work.kinds import MESSAGES
from foundation_lab.stream_metrics.metrics import KEY_TAILS, QUANTILES

if TYPE_CHECKING:
    from collections.abc import Collection, Hashable, Iterable, Sequence

    from foundation_lab.analytics.comparisons.changed_metrics import ChangeRow, Move

FAILURES: Final = frozenset({"error_rate", "errors", "stuck", "unfinished"})

_MEAN_WEIGHT: Final = 0.8
"""A percentile is easier to interpret, so it wins if it changed about as much as the mean."""

_ABOUT_AS_MUCH: Final = 0.8
"""The percentiles of journeys differ a little from those of their longest part."""


class Concern(IntEnum):
    """How much a kind of change matters."""

    LOAD = 0
    MINOR = 1
    HARM = 2
    LOSS = 3


def concern_of(move: Move) -> Concern:
    """Classify a change. A few more failures are harm, and compete with delays."""
    if move.is_harm is None:
        return Concern.LOAD
    if not move.is_harm or (move.is_tolerated and move.metric not in FAILURES):
        return Concern.MINOR
    if move.metric in FAILURES:
        is_loss = is_large_change_of_share(*_failing_shares(move))
    else:
        is_loss = move.is_lost_work or move.row.overloads[1]
    return Concern.LOSS if is_loss else Concern.HARM


def largest_first(moves: Iterable[Move], declared: Collection[str]) -> list[Move]:
    """Sort changes into harm, minor changes and load, and then by their relative size.

    A declared entity comes before its stages, whatever the size of their changes.
    """

    def key(move: Move) -> tuple[tuple[Concern, bool], float]:
        weight = move.row.weight * (_MEAN_WEIGHT if move.metric == "mean" else 1)
        return _group_of(move, declared), move.size * weight

    return sorted(dict.fromkeys(moves), key=key, reverse=True)


def most_important(moves: Sequence[Move], declared: Collection[str]) -> Move:
    """Return the change for the headline, given some in the order of `largest_first`.

    The largest loss or harm leads, unless another row has far more work affected. So 20 jobs that
    take ten times as long (20 * log(10) = 46) give way to 5,000 requests that take twice as long.
    """
    group = [move for move in moves if _group_of(move, declared) == _group_of(moves[0], declared)]
    return most_work_affected(group)


def without_echoes(moves: Sequence[Move]) -> list[Move]:
    """Leave out the changes of journeys that another row shows at about the same size.

    If a tenth of `web` requests fail, so do their journeys, but the requests locate the failure.
    """
    parts = (move for move in moves if not (move.row.stream and move.row.stream.is_end_to_end))
    largest = {kind: _largest_size(alike) for kind, alike in _by_kind(parts).items()}

    def is_echo(move: Move) -> bool:
        stream = move.row.stream
        if not (stream and stream.is_end_to_end) or stream.replaces_requests:
            return False
        return largest.get(_kind_of(move), -math.inf) >= _ABOUT_AS_MUCH * move.size

    return [move for move in moves if not is_echo(move)]


def before_their_queues(moves: Sequence[Move], publishers: Collection[str]) -> list[Move]:
    """Leave out the change of a queue if it is really that of a few of the `publishers`.

    A queue has the most work, and so would always lead. It should if most publishers share its
    change. But if 2 of 12 wait longer, at least as much as the queue does, the news is which two.
    """
    largest = {
        kind: _largest_size(alike)
        for kind, alike in _by_kind(move for move in moves if move.row.name in publishers).items()
        if 2 * len({each.row.name for each in alike}) <= len(publishers) + 1
    }

    def is_of_few(move: Move) -> bool:
        return largest.get(_kind_of(move), -math.inf) >= _ABOUT_AS_MUCH * move.size

    return [move for move in moves if move.row.noun != MESSAGES.noun or not is_of_few(move)]


def without_wholes(moves: Sequence[Move]) -> list[Move]:
    """Leave out the change of a stream if a part of it, such as one tenant, has a row for that."""
    # Comparing every pair takes minutes for a thousand tenants, so each part names its wholes.
    wholes = {
        (_kind_of(move), move.row.noun, frozenset(fewer))
        for move in moves
        for count in range(1, len(_conditions_of(move)))
        for fewer in combinations(_conditions_of(move), count)
    }
    return [
        move
        for move in moves
        if (_kind_of(move), move.row.noun, _conditions_of(move)) not in wholes
    ]


def most_work_affected(moves: Sequence[Move]) -> Move:
    """Return the first change of the gravest concern, unless its row has far less work affected."""
    concern = max(map(concern_of, moves))
    rivals = [move for move in moves if concern_of(move) is concern]
    if concern < Concern.HARM:
        return rivals[0]
    amounts: dict[ChangeRow, float] = defaultdict(float)
    for move in rivals:
        if (amount := _work_affected(move, concern)) > 0:
            amounts[move.row] = max(amounts[move.row], amount)
    # A slice has no amount. It is the more specific part of a stream, and so never gives way to it.
    most = max(amounts.values(), default=0)
    return next(move for move in rivals if not is_far_less_work(amounts.get(move.row, most), most))


def _kind_of(move: Move) -> Hashable:
    return move.row.setting, move.topic, move.is_harm


def _by_kind(moves: Iterable[Move]) -> dict[Hashable, list[Move]]:
    found = defaultdict(list)
    for move in moves:
        found[_kind_of(move)].append(move)
    return found


def _largest_size(moves: Iterable[Move]) -> float:
    return max((move.size for move in moves if not math.isnan(move.size)), default=-math.inf)


def _conditions_of(move: Move) -> frozenset[tuple[str, str]]:
    return frozenset(move.row.stream.conditions.items() if move.row.stream else ())


def _group_of(move: Move, declared: Collection[str]) -> tuple[Concern, bool]:
    return min(concern_of(move), Concern.HARM), move.row.name in declared


def _failing_shares(move: Move) -> tuple[float, float]:
    shares = move.values
    if move.metric == "stuck":
        before, after = map(ratio, shares, move.row.values["started"])
        shares = before, after
    return 0.0 if math.isnan(shares[0]) else shares[0], shares[1]


def _work_affected(move: Move, concern: Concern) -> float:
    """Return the number of items lost, or the number harmed times the size of the change."""
    values = move.row.values
    if "started" not in values:
        return math.nan
    if concern is Concern.HARM:
        share = 1 - QUANTILES[move.metric] if move.metric in KEY_TAILS else 1
        return values["started"][1] * share * move.size
    if move.metric in FAILURES:
        before, after = _failing_shares(move)
        return values["started"][1] * (after - before)
    if move.is_lost_work:
        return values["started"][0] * (1 - ratio(move.values[1], move.values[0]))
    return values["in_flight"][1]
