"""The exact form of an endpoint: the steps of each recorded request, as the table stores them."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from foundation_lab.recording.traces.requests import TOLERANCE

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.learning.limits.holds import InferredPool
    from foundation_lab.learning.plans import PlannedCall, RequestPlan
    from foundation_lab.recording.traces.requests import Request

PER_SECOND: Final = 1e9
"""Dividing by this gives the shortest decimals; multiplying by `NANO` does not."""


class ExactSteps:
    """Writes plans as steps; see `foundation_lab.scenario.recorded`.

    Args:
        rows: The place of each request among those to its endpoint.
        holds: The plan of each hold.
        pools: The pools and locks by name.
    """

    def __init__(
        self,
        rows: Mapping[Request, int],
        holds: Mapping[Request, RequestPlan],
        pools: Mapping[str, InferredPool],
    ) -> None:
        self._rows = rows
        self._holds = holds
        self._pools = pools

    def write(self, plan: RequestPlan) -> list[Any]:
        """Return the steps of a plan."""
        steps = _work(plan.works[0])
        for place, stage in enumerate(plan.stages, 1):
            if len(stage) == 1:
                steps += self._write_branch(stage[0])
            else:
                steps.append({"parallel": [self._write_branch(calls) for calls in stage]})
            steps += _work(plan.works[place])
        if plan.fails:
            steps.append({"error_rate": 1})
        return steps

    def _write_branch(self, calls: list[PlannedCall]) -> list[Any]:
        steps = []
        for call in calls:
            steps += _work(call.work)
            if call.network > TOLERANCE:
                steps.append({"delay": call.network / PER_SECOND})
            first = call.attempts[0]
            if first.holds is None:
                rows = [self._rows[attempt] for attempt in call.attempts]
                steps.append({"call": call.target, "rows": rows})
            else:
                inside = self.write(self._holds[first])
                steps.append(hold_step(first.holds, self._pools[first.holds], inside))
        return steps


def hold_step(name: str, pool: InferredPool, steps: Any) -> dict[str, Any]:
    """Return the step that holds a pool during some steps, in either form."""
    handover = {"handover": pool.handover / PER_SECOND} if pool.handover else {}
    return {"hold": name, **handover, "steps": steps}


def _work(nanoseconds: int) -> list[Any]:
    """Return a step of own work, which is its seconds; no step if they are a rounding error."""
    return [nanoseconds / PER_SECOND] if nanoseconds > TOLERANCE else []
