"""The rows of a waterfall: which legs get one, and how the time of each divides.

Five legs of a request become two rows:

    web                 |--------------------|      web            ----------------------
      retry             |--------------------|
        breaker         |--------------------|  ->    db           ////////////██████████
          db            |--------------------|        attempt 1 · via breaker
            wait for db |----------|

A wrapper that adds no time is named beside the call that it wraps. A wait is a part of the call
that waited, unless it is a delay between calls. The messages of a session are only counted.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from foundation_lab.analytics.calls.call_trees import path_steps
from foundation_lab.analytics.waterfalls.legs import IN_FLIGHT, WAITING
from foundation_lab.charts.shapes.waterfall import Phase
from foundation_lab.stream_metrics.items import ROUNDING

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from foundation_lab.analytics.waterfalls.legs import Leg, LegTree

Period: TypeAlias = tuple[float, float]

_OFF_PATH_DISCOUNT: Final = 20
"""In the choice of rows, time beside the critical path counts a twentieth: it only breaks ties."""


@dataclass(eq=False, slots=True)
class FoldedLeg:
    """A leg, with what was folded into it.

    Attributes:
        start, end: Those of the leg, with the wait before it, and up to the end of the run.
        parts: The periods in which it waited or worked itself. See also `in_calls`.
        via: The wrappers around it, the outermost first.
        messages: Those of a session.
        critical: The periods in which the whole trace was held up by this row itself.
        is_awaited: Whether it, or a row below it, has such a period.
        rank: The rows up to any rank form a tree, so the others can be dropped.
    """

    leg: Leg
    start: float
    end: float
    children: list[FoldedLeg] = field(default_factory=list, repr=False)
    parts: list[tuple[Phase, float, float]] = field(default_factory=list)
    via: list[Leg] = field(default_factory=list)
    messages: list[Leg] = field(default_factory=list)
    critical: list[Period] = field(default_factory=list)
    is_awaited: bool = False
    depth: int = 0
    rank: int = 0

    @property
    def in_calls(self) -> list[Period]:
        """The periods between its `parts`."""
        return _gaps((self.start, self.end), [part[1:] for part in self.parts])

    def seconds(self, phase: Phase, within: Iterable[Period] | None = None) -> float:
        """Return the time that it spent in a phase, in all or within some periods."""
        total = 0.0
        for first, last in [(self.start, self.end)] if within is None else within:
            for own, start, end in self.parts:
                if own is phase:
                    total += max(min(end, last) - max(start, first), 0)
        return total


def rows_of(trace: LegTree, horizon: float) -> list[FoldedLeg]:
    """Return the rows of a trace in a run that ended at `horizon`, each below its parent."""
    whole = trace.whole
    top = FoldedLeg(whole, whole.start, min(whole.end, horizon), _forest(trace.legs, horizon))
    every = _below(top)
    for row in every:
        _divide(row)
    for row in reversed([top, *every]):  # a row is folded after those within it
        if not row.children:
            continue
        if row.leg.role == "session" and row is not top and top.children != [row]:
            _fold_messages(row)
        row.children = sorted(
            (each for child in row.children for each in _unwrapped(child, is_outermost=row is top)),
            key=lambda each: (round(each.start, 9), each.end > each.start),
        )
    if not trace.is_journey:  # work that outlasts a request is shown, but not what it did later
        for row in [top, *every]:
            limit = top.end + (-ROUNDING if row.end > top.end + ROUNDING else ROUNDING)
            row.children = [each for each in row.children if each.start <= limit]
    rows = _below(top)
    for row in rows:
        for child in row.children:
            child.depth = row.depth + 1
    _follow_critical_path(top, rows, is_journey=trace.is_journey)
    _rank(rows)
    return rows


def is_of_session(rows: Sequence[FoldedLeg]) -> bool:
    """Return whether the rows of a trace are one session and its messages."""
    return rows[0].leg.role == "session" and all(row.depth for row in rows[1:])


def _forest(legs: Sequence[Leg], horizon: float) -> list[FoldedLeg]:
    """Return the legs without a known parent, with the others as their descendants."""
    rows = [
        FoldedLeg(leg, leg.start, horizon if leg.end == float("inf") else leg.end) for leg in legs
    ]
    by_key = {row.leg.key: row for row in rows if row.leg.key is not None}
    parents = {row: by_key.get(row.leg.parent) for row in rows}
    settled: set[FoldedLeg] = set()
    for row in rows:  # the links between imported spans may form a cycle
        chain, link = set(), row
        while link not in settled and (parent := parents[link]) is not None:
            chain.add(link)
            if parent in chain:
                parents[link] = None
            link = parent
        settled |= chain
    roots: list[FoldedLeg] = []
    for row in sorted(rows, key=lambda row: round(row.start, 9)):
        parent = parents[row]
        (roots if parent is None else parent.children).append(row)
    return roots


def _below(top: FoldedLeg) -> list[FoldedLeg]:
    """Return all rows below one in the order of reading."""
    rows, pending = [], top.children[::-1]
    while pending:
        row = pending.pop()
        rows.append(row)
        pending += row.children[::-1]
    return rows


# -- Waiting and working ---------------------------------------------------------------------------


def _divide(row: FoldedLeg) -> None:
    """Find the parts of a row. Those of its children that are only its own waits disappear."""
    leg, waits, inner, kept = row.leg, [], [], []
    for child in _with_waits_before_calls(row.children) if row.children[1:] else row.children:
        is_within = child.end <= row.end + ROUNDING
        if _is_plain_wait(child) and child.leg.name == leg.name and is_within:
            waits.append((child.start, child.end))
            continue
        if child.leg.role != "exchange":
            kept.append(child)
        # A caller that succeeded before a call ended did not wait for it.
        is_detached = not is_within and leg.state == "ok" and not leg.doubt
        if not is_detached and (child.leg.role != "message" or leg.role == "session"):
            inner.append((child.start, child.end))
    row.children = kept

    phase = Phase.WORKING
    if leg.is_idle:
        phase = Phase.WAITING
    elif leg.doubt or leg.state == IN_FLIGHT:  # a call that has not ended is not recorded
        phase = Phase.EITHER
    whole = max(row.start, leg.start), row.end
    if waits:  # the gaps between their gaps are the waits without overlaps
        row.parts += [(Phase.WAITING, *each) for each in _gaps(whole, _gaps(whole, waits))]
    row.parts += [(phase, *each) for each in _gaps(whole, [*waits, *inner])]


def _with_waits_before_calls(siblings: Sequence[FoldedLeg]) -> list[FoldedLeg]:
    """Join each wait for a stage with the call to that stage which began when the wait ended."""
    calls = {
        (row.leg.name, round(row.start, 9)): row
        for row in reversed(siblings)
        if row.leg.state != WAITING and row.leg.role != "exchange"
    }
    kept = []
    for row in siblings:
        key = row.leg.name, round(row.end, 9)
        if _is_plain_wait(row) and (call := calls.pop(key, None)):
            call.start = row.start
            call.parts.append((Phase.WAITING, row.start, row.end))
        else:
            kept.append(row)
    return kept


def _is_plain_wait(row: FoldedLeg) -> bool:
    return row.leg.state == WAITING and not row.leg.detail


def _gaps(whole: Period, covered: Iterable[Period]) -> list[Period]:
    """Return what some periods leave of another.

    >>> _gaps((0, 9), [(5, 7), (1, 2), (6, 12)])
    [(0, 1), (2, 5)]
    """
    gaps, (now, last) = [], whole
    for start, end in sorted(covered):
        if start >= last:
            break
        if start > now + ROUNDING:
            gaps.append((now, start))
        now = max(now, end)
    if last > now + ROUNDING:
        gaps.append((now, last))
    return gaps


# -- Folding ---------------------------------------------------------------------------------------


def _unwrapped(row: FoldedLeg, *, is_outermost: bool) -> list[FoldedLeg]:
    """Return a row, or in its place those that it passed its work on to without adding anything."""
    leg, inner = row.leg, row.children
    if leg.role != "wrapper" or is_outermost or row.parts or not inner:
        return [row]
    if leg.state == "ok" and row.start == row.end and all(leg.name == e.leg.name for e in inner):
        return inner  # a publication, whose deliveries have the name of the queue
    if inner[1:] or inner[0].leg.state != leg.state:
        return [row]
    inner[0].via.insert(0, leg)
    return inner


def _fold_messages(session: FoldedLeg) -> None:
    """Count the messages below a session and take over their time. Their handlers' calls stay."""
    pending, session.children, parts = session.children[::-1], [], session.parts
    while pending:
        row = pending.pop()
        if row.leg.role == "message":
            session.messages.append(row.leg)
            parts += row.parts
            pending += row.children[::-1]
        else:
            session.children.append(row)
    # Agents act side by side, so a session waits only while none of them works.
    whole, session.parts = (session.start, session.end), []
    taken = [(row.start, row.end) for row in session.children]
    for phase in (Phase.WORKING, Phase.EITHER, Phase.WAITING):
        own = [(start, end) for each, start, end in parts if each is phase]
        session.parts += [(phase, *each) for each in _gaps(whole, [*_gaps(whole, own), *taken])]
        taken += own


# -- What matters most -----------------------------------------------------------------------------


def _follow_critical_path(top: FoldedLeg, rows: Sequence[FoldedLeg], *, is_journey: bool) -> None:
    """Mark what held the trace up. In a journey, a row counts until all that it started ends."""
    if is_of_session(rows):  # only its protocol knows which messages it needed
        rows[0].critical = [(rows[0].start, rows[0].end)]
        for row in rows:
            row.is_awaited = True
        return
    every = [top, *rows]
    ends: dict[FoldedLeg, float] = {}
    nodes: dict[FoldedLeg, dict[str, Any]] = {}
    inside: dict[int | None, list[dict[str, Any]]] = {}
    for number, row in reversed([*enumerate(every)]):
        end = ends[row] = max([row.end, *map(ends.__getitem__, row.children if is_journey else ())])
        # A cancelled call ends with the one that superseded it, such as a hedge, and must lose.
        end -= ROUNDING * (row.leg.state == "cancelled")
        times = {"start": row.start, "time": end, "duration": end - row.start}
        nodes[row] = {"sequence": number, "kind": "server", "outcome": row.leg.state, **times}
        inside[number] = [*map(nodes.__getitem__, row.children)]
    for step in path_steps(nodes[top], inside):
        if step["time"] > step["start"] + 2 * ROUNDING:
            every[step["sequence"]].critical.append((step["start"], step["time"]))
    for row in reversed(rows):
        row.is_awaited = bool(row.critical) or any(child.is_awaited for child in row.children)


def _rank(rows: Sequence[FoldedLeg]) -> None:
    """Rank the row that ends last, then failures, then the longest awaited, after their parents."""
    parents = {child: row for row in rows for child in row.children}
    last = max(rows, key=lambda row: (row.end, row.start))

    def order(row: FoldedLeg) -> tuple[bool, bool, float]:
        waited = sum(end - start for start, end in row.critical)
        weight = waited + (row.end - row.start) / _OFF_PATH_DISCOUNT
        return row is not last, not row.leg.has_failed, -round(weight, 9)

    ranking: dict[FoldedLeg, None] = {}
    for row in sorted(rows, key=order):
        chain = []
        link: FoldedLeg | None = row
        while link is not None and link not in ranking:
            chain.append(link)
            link = parents.get(link)
        ranking |= dict.fromkeys(reversed(chain))
    for rank, row in enumerate(ranking):
        row.rank = rank
