"""Turns the general limits of ``gate(..., each=True)`` into end-to-end limits for every client.

With the clients `web` and `bulk`, ``{"success": 0.99, "bulk.success": 0.5}`` becomes
``journeys.web.success >= 0.99`` and ``journeys.bulk.success >= 0.5``. The clients of a model
function are known only from its runs, so this happens after them.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from foundation_lab.analytics.objectives.judge import Judgement, RunFigure, objection
from foundation_lab.analytics.run_metrics.metrics import RunMetric, names_of_journeys
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.analytics.verdicts.limits import NO_REQUESTS, Limit
from foundation_lab.analytics.verdicts.lost_work import MAYBE_RETRIED, declared_limits
from foundation_lab.recording.objectives import names, parts
from foundation_lab.recording.objectives.declaring import Limits, entries_of
from foundation_lab.recording.objectives.selections import EACH, selected_name, split_selection
from foundation_lab.recording.work.kinds import JOURNEYS, MODEL_CALLS
from foundation_lab.units.formatting import natural_order


class ClientLimit(Limit):
    """A general limit as it applies to one client, who may send nothing with some seeds."""

    __slots__ = ()

    def judge(self, metric: RunMetric, outcome: Outcome) -> Judgement:
        """Return whether a run meets the limit. An idle client misses only a minimum volume."""
        whose, key = names.split(self.metric)
        has_clients = outcome.clients or outcome.journeys[1:]
        needs_traffic = not self.is_upper and not names.is_share(key)
        if has_clients and outcome.stream(whose) is None and not needs_traffic:
            return NO_REQUESTS
        judgement = super().judge(metric, outcome)
        if not (judgement.met or judgement.undecided) and outcome.may_have_retried(whose):
            return Judgement(met=False, undecided=MAYBE_RETRIED)
        # When all users of a closed loop hang, few journeys fail. Only its requests show the stall.
        for client in outcome.clients if outcome.journeys else ():
            if judgement.met and whose == names.join(outcome.journeys[0].name, client.name):
                stall = objection(RunFigure(None, client))
                return Judgement(met=False, undecided=stall) if stall else judgement
        return judgement


def is_general(metric: str) -> bool:
    """Return whether a metric describes all requests or all journeys, rather than one stream."""
    whose, key = names.split(metric)
    return whose in {"", JOURNEYS.name} and names.is_of_work(key)


def for_each_of(
    attribute: str, at_most: Limits | None, at_least: Limits | None
) -> tuple[Limits, Limits]:
    """Return the limits of ``gate(..., each="tenant")``. General ones apply end to end.

    Raises:
        ValueError: No limit can apply to each value.
    """
    found: dict[str, dict[str, Any]] = {"at_most": {}, "at_least": {}}
    for side, metric, limit in entries_of(at_most, at_least):
        whose, key = names.split(metric)
        whole, where = split_selection(whose)
        if names.is_of_work(key):
            selection = dict(where)
            selection.setdefault(attribute, EACH)
            whose = selected_name(whole or JOURNEYS.name, tuple(selection.items()))
        found[side][names.join(whose, key)] = limit
    if not any(parts.is_for_each(metric) for limits in found.values() for metric in limits):
        example = names.join(selected_name("jobs", ((attribute, EACH),)), "p99")
        raise ValueError(
            f"each={attribute!r} needs a limit on a stream, such as at_most={{'p99': '2s'}}. In "
            f"the model's objectives, write a metric such as {example!r}."
        )
    return found["at_most"], found["at_least"]


def limits_for_each(limits: Sequence[Limit], runs: Sequence[Outcome]) -> list[Limit]:
    """Replace each general limit by one per client, and add those for general objectives."""
    every = [*limits, *declared_limits(runs, with_period=False)]
    found: list[Limit] = []
    for limit in every:
        # The model's objectives must not loosen a limit that the caller passed.
        per_client = list(_per_client(limit, limits if limit in limits else every, runs))
        # A model without clients keeps the limit, and an objective has a verdict already.
        found += per_client or ([limit] if limit in limits else [])
    return list(dict.fromkeys(found))


def _per_client(limit: Limit, every: Sequence[Limit], runs: Sequence[Outcome]) -> Iterator[Limit]:
    total, *of_clients = names_of_journeys(runs) or [JOURNEYS.name]
    whose, key = names.split(limit.metric)
    is_measured = any(limit.metric in run.measured for run in runs)
    if whose not in {"", total} or not names.is_of_work(key) or is_measured:
        return
    if not whose and (spans := sorted({name for run in runs for name in run.declared})):
        # Outermost spans and a SimPy model's entities take the place of journeys.
        unlimited = (name for name in spans if not same_limit_on(name, limit, every))
        yield from (limit._replace(metric=names.join(name, key)) for name in unlimited)
        return
    if not whose and any(run.work == MODEL_CALLS for run in runs):
        yield limit  # model calls belong to no journey
    # Beside ``journeys.p99``, plain ``p99`` can only mean the response time.
    is_of_responses = not whose and bool(same_limit_on(total, limit, every))
    responding = {client.name for run in runs for client in run.clients}
    for journeys in sorted(of_clients, key=natural_order):
        client = journeys.removeprefix(f"{total}.")
        if is_of_responses and client not in responding:
            continue
        # A client's own limit makes an exception only if it is looser. A strict ``web.p99`` is
        # about responses, and must not switch off the check of what follows them.
        own = same_limit_on(client, limit, every)
        value = (max if limit.is_upper else min)([limit.value, *own])
        stream = client if is_of_responses else journeys
        if not same_limit_on(stream, limit, every):
            yield ClientLimit(*limit._replace(metric=names.join(stream, key), value=value))


def same_limit_on(whose: str, limit: Limit, every: Sequence[Limit]) -> list[float]:
    """Return the values that a stream has for a limit; a 1 % error rate is 99 % success."""
    key = names.split(limit.metric)[1]
    values = []
    for other in every:
        owner, other_key = names.split(other.metric)
        if owner != whose:
            continue
        is_same_side = other.is_upper == limit.is_upper
        if names.is_same_key(key, other_key) and is_same_side:
            values.append(other.value)
        elif other_key == parts.COMPLEMENTS.get(key) and not is_same_side:
            values.append(1 - other.value)
    return values
