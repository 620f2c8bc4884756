"""How far to trust the forecast for a setting: its busiest resource, collapses and cautions."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.experiments.harness.settings import printable
from foundation_lab.telemetry import events
from foundation_lab.units.formatting import first_few, share_text

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.analytics.streams.account import Client
    from foundation_lab.experiments.harness.forecasts.basis import Basis, OpenCaution

_BUSIER: Final = 1.2
"""The factor on the requests in progress from which a service is busier than in the traces. Seeds
alone change the number by less."""

_FAR_BUSIER: Final = 1.75
"""Forecasts for real systems mostly held at 1.5 times the load, and began to fail at twice."""

_LEAST_IN_PROGRESS: Final = 0.5
"""A service with fewer requests in progress is far from any limit, even that of one worker."""

_STEEP: Final = 0.8
"""The utilisation from which waits grow steeply with the load."""

_SATURATED: Final = 0.95
"""The utilisation from which a queue does not empty; the start of a run keeps it below 1."""

_COLLAPSE: Final = 0.1
"""A run has collapsed if it loses this share of its requests more than the traces did."""

_LEAST_LOST: Final = 10
"""Fewer lost requests may be chance in a short run."""

_MOST_NAMED: Final = 4
"""The settings that a caution names; it counts the others."""

COLLAPSE_MEANS: Final = (
    f"A run counts as collapsed if over {share_text(_COLLAPSE)} of its requests or jobs failed or "
    "were left waiting. This includes the extra runs for the forecast range."
)

_FAR_BUSIER_CAUTION: Final = (
    "Services have far more requests in progress than in the traces: {}. The model lacks any limit "
    "that the traces did not reach, so the real system may be slower; test the model on a busier "
    "period with `check`."
)

_SATURATED_CAUTION: Final = (
    "Saturated: {}. The queue does not empty, so latencies depend on the length of the run. This "
    "assumes that requests keep arriving: a fixed number of users who wait for their responses "
    "(learn --users), or batches that grow, would keep latencies far lower."
)

_SATURATED_BY_USERS_CAUTION: Final = (
    "Saturated: {}. This caps the goodput, and further users only wait longer. The model serves "
    "them in order of arrival; with another order, such as the random one of Go's database/sql, "
    "the real p50 is lower than forecast, and the real p95 is higher."
)

_STEEP_CAUTION: Final = (
    f"Over {share_text(_STEEP)} busy: {{}}. Near saturation, a small error of the model changes "
    "latencies a lot."
)

_NO_LIMIT_CAUTION: Final = (
    "No call times out in the model, but traces reveal only the time limits that expired. If real "
    "callers give up, more requests fail and the others are faster than forecast. To add a time "
    "limit, set what_if.time_limit.SERVICE."
)


class Trust(NamedTuple):
    """What to know about the forecast for one setting.

    Attributes:
        busiest: The resource with the highest utilisation; ``None`` if none has a limit.
        utilisation: Its mean utilisation.
        collapsed: The number of runs that collapsed.
        runs: The number of complete runs, with those at the ends of the range.
        cautions: The cautions that apply.
    """

    busiest: str | None
    utilisation: float | None
    collapsed: int
    runs: int
    cautions: list[str]

    @property
    def busiest_text(self) -> str:
        """The busiest resource with its utilisation."""
        if self.utilisation is None:
            return "none has a limit" if self.runs else ""
        return f"{self.busiest}, {share_text(round(self.utilisation, 2))}"

    @property
    def collapsed_text(self) -> str:
        """The share of the runs that collapsed; empty if none did."""
        if not self.collapsed:
            return ""
        share = share_text(round(self.collapsed / self.runs, 2))
        return f"{share} ({self.collapsed} of {self.runs} runs)"


def trust_of(settings: Sequence[tuple[Basis, Sequence[Outcome]]]) -> list[Trust]:
    """Return the trust in each setting of an experiment, given its basis and its outcomes."""
    runs_by_name: dict[str, list[Client]] = defaultdict(list)
    for _, outcomes in settings:
        for each in (one for outcome in outcomes for one in outcome.clients + outcome.consumers):
            runs_by_name[each.name].append(each)
    scaled = _scaled([basis for basis, _ in settings])
    trusts = []
    for basis, outcomes in settings:
        usual = {name: _usual(runs, basis.success.get(name)) for name, runs in runs_by_name.items()}
        complete = [each for each in outcomes if not each.error]
        trusts.append(_trust(basis, complete, usual, scaled))
    return trusts


def caution_lines(trusts: Sequence[Trust], labels: Sequence[str]) -> list[str]:
    """Return each caution once, with the settings to which it applies unless these are all."""
    settings: dict[str, list[str]] = defaultdict(list)
    for trust, label in zip(trusts, labels, strict=True):
        for caution in trust.cautions:
            settings[caution].append(label)
    lines = []
    for caution, own in settings.items():
        names = first_few(own, _MOST_NAMED, "; ")
        scope = "" if len(own) == len(labels) else f"With {names}: "
        lines.append(printable(scope + caution))
    return lines


def _usual(runs: list[Client], observed_success: float | None) -> float:
    """Return the usual success rate; if the traces do not say it, that of the best run."""
    best_success = max(each.success or 0.0 for each in runs)
    return best_success if observed_success is None else observed_success


def _scaled(bases: list[Basis]) -> set[str]:
    """Return the services whose number of replicas differs between settings."""
    names = {name for each in bases for name in each.replicas}
    return {name for name in names if len({each.replicas.get(name, 1) for each in bases}) > 1}


def _trust(
    basis: Basis, outcomes: list[Outcome], usual: Mapping[str, float], scaled: set[str]
) -> Trust:
    loads = [each.load for each in outcomes if each.load is not None]
    utilisation = _means([each.utilisation for each in loads])
    in_progress = _means([each.in_progress for each in loads])
    every_run = [run for each in outcomes for run in (each, *each.ends) if not run.error]
    has_timeouts = any(events.timeout.TimedOut.event_name in each.events for each in every_run)

    def applies(caution: OpenCaution) -> bool:
        if caution.when == "busier":
            return _is_busier(caution.service, in_progress, basis.in_progress)
        if caution.when == "replicas":
            return caution.service in scaled
        return caution.when == "always" or has_timeouts

    applying = [each for each in basis.cautions if applies(each)]
    first = [each.text for each in applying if each.when == "always"]
    others = [each.text for each in applying if each.when != "always"]
    if saturated := _name_busiest(utilisation, _SATURATED):
        # The queue explains why services have more requests in progress, and outweighs all else
        # but a model that misses its own traces.
        text = _SATURATED_BY_USERS_CAUTION if basis.has_users else _SATURATED_CAUTION
        first.insert(0 if basis.misfit == 1 else 1, text.format(saturated))
        if not has_timeouts and not basis.has_users:
            others.append(_NO_LIMIT_CAUTION)
    else:
        # Users who wait keep the queue short, so a small error stays small.
        if not basis.has_users and (steep := _name_busiest(utilisation, _STEEP)):
            first.append(_STEEP_CAUTION.format(steep))
        if far_busier := _name_far_busier(in_progress, basis.in_progress):
            others.append(_FAR_BUSIER_CAUTION.format(far_busier))
    cautions = first + others

    busiest = max(utilisation, key=utilisation.__getitem__, default=None)
    collapsed = sum(
        any(
            _has_collapsed(run, one, usual.get(one.name, 1.0))
            for one in run.clients + run.consumers
        )
        for run in every_run
    )
    highest = None if busiest is None else utilisation[busiest]
    return Trust(busiest, highest, collapsed, len(every_run), list(dict.fromkeys(cautions)))


def _means(runs: list[dict[str, float]]) -> dict[str, float]:
    names = dict.fromkeys(name for each in runs for name in each)
    return {name: sum(each.get(name, 0.0) for each in runs) / len(runs) for name in names}


def _is_busier(
    service: str | None, in_progress: Mapping[str, float], observed: Mapping[str, float]
) -> bool:
    """Return whether a service is busier than observed; for one that was not, whether any is."""
    names = [service] if service is not None and service in observed else list(observed)
    if not names:
        return True
    return any(in_progress.get(name, 0.0) > _BUSIER * observed[name] for name in names)


def _name_busiest(utilisation: Mapping[str, float], least: float) -> str:
    """Return the names of the resources with at least some utilisation, the busiest first."""
    names = [name for name, share in utilisation.items() if share >= least]
    return ", ".join(sorted(names, key=lambda name: -utilisation[name]))


def _name_far_busier(in_progress: Mapping[str, float], observed: Mapping[str, float]) -> str:
    """Return the names of the first services that are far busier than observed."""
    names = [
        name
        for name, before in observed.items()
        if in_progress.get(name, 0.0) > max(_FAR_BUSIER * before, _LEAST_IN_PROGRESS)
    ]
    return ", ".join(names[:_MOST_NAMED]) + (" and others" if names[_MOST_NAMED:] else "")


def _has_collapsed(run: Outcome, requests: Client, usual_success: float) -> bool:
    is_overloaded = not requests.stuck and run.backlog_of(requests).has_built_up
    left_waiting = requests.unfinished if is_overloaded else requests.stuck
    lost = requests.finished * usual_success - requests.ok + left_waiting
    return lost >= _LEAST_LOST and lost > _COLLAPSE * requests.started
