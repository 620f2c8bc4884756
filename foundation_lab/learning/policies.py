"""How an endpoint makes its calls: retries, time limits, ignored errors and background calls.

Traces do not state policies, so each is inferred from all calls of one endpoint to one target. In
doubt there is no policy: an invented retry would multiply the load in a forecast of an outage.
"""

from __future__ import annotations

from collections import defaultdict
from statistics import fmean, median
from typing import Any, Final, NamedTuple

import msgspec
import numpy as np

from foundation_lab.recording.traces.requests import NANO, TOLERANCE, Request

GIVEN_UP: Final = frozenset({"timeout", "cancelled"})
"""The answers of attempts for which the caller stopped waiting."""

_ENOUGH: Final = 3
"""The cases from which a time limit or a background call is inferred; two may agree by chance."""

_TIMER_ERROR: Final = 0.02
"""The share by which attempts that end at the same time limit may differ, as timers are late."""

_GROWING_BACKOFF: Final = 1.3
"""The growth of the pause from which a backoff is exponential. Jitter explains a smaller one.
It must be above 1: at 0.65, the fixed pauses of a real recording count as exponential."""

_STANDARD_ERRORS: Final = 3
"""How much longer than the mean the late calls must be, so that chance does not explain it."""


class Policy(NamedTuple):
    """The way in which an endpoint calls one target.

    Attributes:
        retry: The keys of a retry in a scenario file, if failed calls are repeated.
        timeout: The time limit of an attempt in seconds, if attempts ended at one.
        ignore_errors: Whether requests succeed although the call fails.
        background: Whether requests end without waiting for the call.
    """

    retry: dict[str, Any] | None
    timeout: float | None
    ignore_errors: bool
    background: bool


_PLAIN: Final = Policy(retry=None, timeout=None, ignore_errors=False, background=False)
"""The policy for a hold, which is a part of its caller; the calls within it have their own."""


class _Call(msgspec.Struct, gc=False):
    caller: Request
    attempts: list[Request]
    last: Request


def infer_policies(requests: list[Request]) -> dict[str, Policy]:
    """Return the policy for each target that the requests of one endpoint call."""
    calls: dict[str, list[_Call]] = defaultdict(list)
    for request in requests:
        for attempts in group_attempts(request):
            target = attempts[0].target
            calls[target].append(_Call(request, attempts, attempts[-1]))
    policies = {}
    for target, own in calls.items():
        is_hold = bool(own[0].last.holds)
        policies[target] = _PLAIN if is_hold else _infer_policy(own)
    return policies


def group_attempts(
    request: Request, policies: dict[str, Policy] | None = None
) -> list[list[Request]]:
    """Return the calls of a request, each as a list of its attempts.

    A call after a failed one to the same target is another attempt, unless `policies` has no retry.
    """
    calls: list[list[Request]] = []
    # The calls that another attempt may continue, by their target.
    failed: dict[str, list[list[Request]]] = defaultdict(list)
    for call in request.calls:
        attempts = _take_failed_call(failed[call.target], call) if failed else None
        if attempts is None:
            attempts = []
            calls.append(attempts)
        attempts.append(call)
        if call.answer == "ok":
            continue
        if policies is None or policies[call.target].retry:
            failed[call.target].append(attempts)
    return calls


def _take_failed_call(failed: list[list[Request]], call: Request) -> list[Request] | None:
    """Remove and return the first failed call that had ended when `call` was sent."""
    for place, attempts in enumerate(failed):
        if attempts[-1].received <= call.sent + TOLERANCE:
            return failed.pop(place)
    return None


def _infer_policy(calls: list[_Call]) -> Policy:
    attempts = [attempt for call in calls for attempt in call.attempts]
    failed = [call for call in calls if call.last.answer != "ok"]
    ignored = sum(call.caller.outcome == "ok" for call in failed)
    # A caller that fails may leave any call behind, so only the others show the background.
    of_successes = [call for call in calls if call.caller.outcome == "ok"]
    return Policy(
        retry=_infer_retry(calls),
        timeout=_infer_timeout(attempts),
        ignore_errors=_is_majority(ignored, len(failed)),
        background=_runs_in_background(of_successes),
    )


def _runs_in_background(calls: list[_Call]) -> bool:
    """Return whether callers do not wait for their calls, even if many of these end in time."""
    detached = sum(call.last.is_detached for call in calls)
    if _is_majority(detached, len(calls)):
        return True

    lateness = np.array([call.last.received - call.caller.end for call in calls])
    is_late = lateness > TOLERANCE
    late = int(is_late.sum())
    if _is_majority(late, len(calls)):
        return True
    if late < _ENOUGH:
        return False

    # A wrong clock makes short calls as late as long ones.
    lengths = np.array([_waiting_time(call.last) for call in calls])
    margin = _STANDARD_ERRORS * lengths.std() / np.sqrt(late)
    are_long = lengths[is_late].mean() > lengths.mean() + margin

    # If callers wait and sometimes give up, far more calls end just before them than just after.
    usual_lateness = np.median(lateness[is_late])
    just_before = ~is_late & (lateness > -usual_lateness)
    are_awaited = just_before.sum() >= 2 * late + _ENOUGH
    return bool(are_long and not are_awaited)


def _infer_retry(calls: list[_Call]) -> dict[str, Any] | None:
    """Return a retry if failed calls are repeated more often than not."""
    repeated = [call.attempts for call in calls if len(call.attempts) > 1]
    single = [call for call in calls if len(call.attempts) == 1]
    not_repeated = [call for call in single if call.last.answer == "error"]
    if len(repeated) <= len(not_repeated):
        return None

    # In a loop that ignores errors, a failure is also followed by a call to the same target. Such a
    # loop shows when its last call fails and the caller succeeds all the same.
    callers = {call.caller for call in calls}
    in_loops = len(calls) > 2 * len(callers)
    if in_loops and any(call.caller.outcome == "ok" for call in not_repeated):
        return None
    return {
        "max_attempts": max(map(len, repeated)),
        "backoff": _infer_backoff(repeated),
    }


def _infer_backoff(repeated: list[list[Request]]) -> dict[str, Any]:
    first = _pauses(repeated, before=1)
    second = _pauses(repeated, before=2)
    base = fmean(first)
    if second and base > 0 and fmean(second) > _GROWING_BACKOFF * base:
        return {"kind": "exponential", "base": base, "factor": fmean(second) / base}
    return {"kind": "fixed", "seconds": fmean(first + second)}


def _pauses(calls: list[list[Request]], before: int) -> list[float]:
    """Return the seconds before the attempt with the index `before`, in all calls that have it."""
    pauses = []
    for attempts in calls:
        if len(attempts) > before:
            pause = attempts[before].sent - attempts[before - 1].received
            pauses.append(max(pause, 0) * NANO)
    return pauses


def _infer_timeout(attempts: list[Request]) -> float | None:
    """Return the duration at which attempts were given up, if none succeeded after more time."""
    given_up = [_waiting_time(each) for each in attempts if each.answer in GIVEN_UP]
    if not given_up:
        return None
    succeeded = [_waiting_time(each) for each in attempts if each.answer == "ok"]
    # An attempt that was given up sooner than another one succeeded had a different reason.
    shortest_limit = (1 - _TIMER_ERROR) * max(succeeded, default=0)
    lengths = [each for each in given_up if each >= shortest_limit and each > 0]
    if not lengths:
        return None

    limit = median(lengths)
    at_the_limit = sum(abs(each - limit) <= _TIMER_ERROR * limit for each in lengths)
    if at_the_limit < max(_ENOUGH, len(lengths) / 2):
        return None
    return limit * NANO


def _waiting_time(attempt: Request) -> int:
    return attempt.received - attempt.sent


def _is_majority(part: int, whole: int) -> bool:
    return 2 * part > whole
