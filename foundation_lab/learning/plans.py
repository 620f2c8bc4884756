"""The plan of a request: its own times, and which of its calls ran in sequence or in parallel.

A plan is a sequence of *stages* with own work between them. A stage is a set of parallel
*branches*, and a branch is a sequence of calls. The next stage begins when all branches have ended.

Two calls are parallel if they overlap in more than a few requests of the endpoint, as in Chow et
al., "The Mystery Machine", OSDI 2014. Judged by one request alone, a quick parallel call would look
like a step before the next one.

A change must keep that a plan holds no waiting: it starts at `Request.begin`, and the time of a
callee is not part of it. The model adds both again, for the load of the forecast.
"""

from __future__ import annotations

from bisect import bisect_right, insort
from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import combinations, cycle, islice
from operator import itemgetter
from typing import Final

import msgspec
from msgspec.structs import replace

from foundation_lab.learning.policies import GIVEN_UP, Policy, group_attempts
from foundation_lab.recording.traces.requests import TOLERANCE, Request

Shape = tuple[tuple[str, ...], ...]
"""The targets in each branch of a stage."""

Label = tuple[str, int, int]
"""Identifies a call across requests: its target, which call to it this is, and of how many."""

_MAX_PAIRS: Final = 300_000
"""The pairs of calls that are compared for one endpoint. Beyond that, a sample of requests is."""

_MAX_COMPARED: Final = 500
"""The calls of one request that are compared, since the number of pairs grows with the square."""

_FEW_OVERLAPS: Final = 2
"""This many overlaps of two calls may come from wrong clocks, however few requests there are."""

_REQUESTS_PER_OVERLAP: Final = 20
"""So may an overlap in one of this many requests, which is 5 %."""

_MAX_DONORS: Final = 50
"""The complete plans that are tried as the continuation of a short one; this bounds the time."""

_UNFINISHED_PART: Final = 4
"""Cancelled work that outlasted all complete work is taken to lack this part of itself: a quarter.
The traces show only that it would have taken longer."""


class PlannedCall(msgspec.Struct, gc=False):
    """A call with all its attempts.

    Attributes:
        label: Its target and position.
        sent, received: The time for which the caller waited.
        network: The time in the network.
        is_fatal: Whether it failed and ended the request.
        attempts: The requests that it made.
        work: The own time before it within its branch.
    """

    label: Label
    sent: int
    received: int
    network: int
    is_fatal: bool
    attempts: list[Request]
    work: int = 0

    @property
    def target(self) -> str:
        """The endpoint that is called."""
        return self.label[0]


Stage = list[list[PlannedCall]]
"""Branches that run in parallel, each a sequence of calls."""

_Pairs = set[tuple[Label, Label]]


class RequestPlan(msgspec.Struct, frozen=True, gc=False):
    """What a request did.

    Attributes:
        request: The request.
        stages: Its stages, one after the other.
        works: Its own times before each stage and after the last.
        fails: Whether it then failed for a reason of its own.
    """

    request: Request
    stages: list[Stage]
    works: list[int]
    fails: bool

    @property
    def shapes(self) -> tuple[Shape, ...]:
        """The shape of each stage."""
        return tuple(tuple(map(list_targets, stage)) for stage in self.stages)

    @property
    def is_cut_short(self) -> bool:
        """Whether a failed call or a cancellation ended the request."""
        return self.request.outcome != "ok" and not self.fails


def build_plans(requests: list[Request], policies: dict[str, Policy]) -> list[RequestPlan]:
    """Return the plans of the requests to one endpoint, in the same order."""
    calls = [_list_calls(request, policies) for request in requests]
    parallel = _find_parallel_pairs(calls)
    plans = []
    for request, own in zip(requests, calls, strict=True):
        plans.append(_build_plan(request, own, parallel))
    return _complete_plans(plans)


def list_targets(branch: list[PlannedCall]) -> tuple[str, ...]:
    """Return the targets of the calls in a branch."""
    return tuple(call.target for call in branch)


def _list_calls(request: Request, policies: dict[str, Policy]) -> list[PlannedCall]:
    if not request.calls:
        return []
    found = group_attempts(request, policies)
    targets = [attempts[0].target for attempts in found]
    totals: dict[str, int] = {}
    numbers = []
    for target in targets:
        totals[target] = totals.get(target, 0) + 1
        numbers.append(totals[target])

    calls = []
    for attempts, target, number in zip(found, targets, numbers, strict=True):
        label = (target, number, totals[target])
        calls.append(_make_call(request, attempts, label, policies[target]))
    return calls


def _make_call(
    caller: Request, attempts: list[Request], label: Label, policy: Policy
) -> PlannedCall:
    """Return a call whose times lie within the time for which its caller had a worker."""
    last = attempts[-1]
    sent = _clamp(attempts[0].sent, caller.begin, caller.end)
    received = sent if policy.background else _clamp(last.received, sent, caller.end)

    waited = min(last.received - last.sent, received - sent)
    served = last.end - last.start
    network = max(waited - served, 0)

    both_failed = last.answer != "ok" and caller.outcome != "ok"
    is_fatal = both_failed and not policy.ignore_errors
    return PlannedCall(label, sent, received, network, is_fatal, attempts)


def _clamp(time: int, earliest: int, latest: int) -> int:
    if earliest <= time <= latest:
        return time
    return min(max(time, earliest), latest)


def _find_parallel_pairs(requests: list[list[PlannedCall]]) -> _Pairs:
    """Return the pairs of labels of calls that do not wait for each other, in both orders."""
    all_pairs = sum(len(calls) ** 2 // 2 for calls in requests)
    stride = 1 + all_pairs // _MAX_PAIRS

    together = Counter[tuple[Label, Label]]()
    overlapping = Counter[tuple[Label, Label]]()
    for calls in requests[::stride]:
        for first, second in combinations(calls[:_MAX_COMPARED], 2):
            pair = (first.label, second.label)
            together[pair] += 1
            if second.sent + TOLERANCE < first.received:
                overlapping[pair] += 1

    parallel: _Pairs = set()
    for pair, overlaps in overlapping.items():
        if overlaps > max(_FEW_OVERLAPS, together[pair] / _REQUESTS_PER_OVERLAP):
            parallel |= {pair, pair[::-1]}
    return parallel


class _OpenStage:
    """A growing stage, with its branches also in the order of their last answers."""

    def __init__(self, parallel: _Pairs) -> None:
        self.branches: Stage = []
        self._parallel = parallel
        # The last answer of each branch, and its negated place, so that ties go to the first.
        self._ends: list[tuple[int, int]] = []

    def add_branch(self, call: PlannedCall) -> None:
        insort(self._ends, (call.received, -len(self.branches)))
        self.branches.append([call])

    def is_awaited_by(self, call: PlannedCall) -> bool:
        """Return whether a call follows every branch."""
        if self._count_ended(call) < len(self.branches):
            return False
        return not any(self._is_parallel(branch, call) for branch in self.branches)

    def continue_branch(self, call: PlannedCall) -> bool:
        """Add a call to the branch that ended last before it; return false if it follows none."""
        for rank in reversed(range(self._count_ended(call))):
            received, negated_place = self._ends[rank]
            branch = self.branches[-negated_place]
            if not self._is_parallel(branch, call):
                branch.append(replace(call, work=max(call.sent - received, 0)))
                del self._ends[rank]
                insort(self._ends, (call.received, negated_place))
                return True
        return False

    def _count_ended(self, call: PlannedCall) -> int:
        return bisect_right(self._ends, call.sent + TOLERANCE, key=itemgetter(0))

    def _is_parallel(self, branch: list[PlannedCall], call: PlannedCall) -> bool:
        return (branch[-1].label, call.label) in self._parallel


def _build_plan(request: Request, calls: list[PlannedCall], parallel: _Pairs) -> RequestPlan:
    stages: list[Stage] = []
    works: list[int] = []
    current = None
    stage_start = request.begin
    latest_answer = request.begin
    for call in calls:
        # A call that starts at the very end of the last branch has waited for it in any case.
        stage_took_time = latest_answer > stage_start + TOLERANCE
        starts_at_its_end = stage_took_time and abs(call.sent - latest_answer) <= TOLERANCE

        if current is None or starts_at_its_end or current.is_awaited_by(call):
            current = _OpenStage(parallel)
            current.add_branch(call)
            stages.append(current.branches)
            works.append(max(call.sent - latest_answer, 0))
            stage_start = call.sent
        elif not current.continue_branch(call):
            current.add_branch(replace(call, work=call.sent - stage_start))
        latest_answer = max(latest_answer, call.received)
    works.append(max(request.end - latest_answer, 0))

    # The order in which branches start is chance, and must not make two plans differ.
    for stage in stages:
        if len(stage) > 1:
            stage.sort(key=list_targets)
    return RequestPlan(request, stages, works, _fails_by_itself(request, calls))


def _fails_by_itself(request: Request, calls: list[PlannedCall]) -> bool:
    if request.outcome == request.answer == "ok":
        return False
    if request.outcome == "cancelled" or any(call.is_fatal for call in calls):
        return False
    caller_saw_an_error = request.answer != "ok" and request.answer not in GIVEN_UP
    return request.outcome != "ok" or caller_saw_an_error


def _complete_plans(plans: list[RequestPlan]) -> list[RequestPlan]:
    """Return the plans; each that was cut short is continued like one that was not.

    In the model, the call may succeed. Without its remaining steps, a cure would look too fast.
    """
    lengths = {len(plan.stages) for plan in plans if plan.is_cut_short}
    if not lengths:
        return plans

    by_beginning: dict[tuple[Shape, ...], list[RequestPlan]] = defaultdict(list)
    for plan in plans:
        if plan.is_cut_short:
            continue
        shapes = plan.shapes
        for length in lengths:
            if length <= len(shapes):
                by_beginning[shapes[:length]].append(plan)
    donors = {shapes: cycle(found) for shapes, found in by_beginning.items()}

    completed = []
    for plan in plans:
        if plan.is_cut_short:
            completed.append(_continue_plan(plan, donors.get(plan.shapes, iter(()))))
        else:
            completed.append(plan)
    return completed


def _continue_plan(plan: RequestPlan, donors: Iterator[RequestPlan]) -> RequestPlan:
    """Return a plan with the remaining steps of the next suitable donor, which begins like it."""
    done = len(plan.stages)
    last_work = plan.works[done]
    was_working = plan.request.outcome == "cancelled"

    for donor in islice(donors, _MAX_DONORS):
        # Work that was interrupted would have taken at least as long as it already had.
        if not was_working or donor.works[done] >= last_work:
            last_work = donor.works[done]
            break
    else:
        donor = next(donors, plan)
        if was_working:
            last_work += last_work // _UNFINISHED_PART

    return replace(
        plan,
        stages=[*plan.stages, *donor.stages[done:]],
        works=[*plan.works[:done], last_work, *donor.works[done + 1 :]],
    )
