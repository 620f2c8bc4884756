"""The verdict on a period: traces decide if their evidence is strong, else all clues together."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, NamedTuple

import polars as pl

from foundation_lab.investigation.attribution import Ranking
from foundation_lab.investigation.clues import (
    NOTABLE,
    USUAL,
    Clue,
    Source,
    is_conclusive,
    scores,
    strongest_first,
)
from foundation_lab.investigation.period import Period
from foundation_lab.investigation.result import LEAST_BLAME, SERVICES
from foundation_lab.investigation.sources.freezes import Freeze

_MEASURED, _AMBIGUOUS = 6.0, 3.0
"""The strength that all the blame of the traces gives, if it rests on times or errors that are
beyond chance, and otherwise. The second alone stays within that of a weak clue of other sources."""


class JudgedPeriod(NamedTuple):
    """A period with the attributes of `Investigation` that all sources decide.

    `is_clear` says whether the service stands out from all others, `has_queue` whether the traces
    show a queue at it, and `judged` which of logs and metrics had enough data. `slight` is the best
    clue against a service among those that are not notable. `is_confirmed` says whether the
    traces show a clear cause that is no queue; queues also form by chance.
    """

    period: Period
    service: str | None
    is_clear: bool
    services: pl.DataFrame
    clues: list[Clue]
    has_queue: bool = False
    is_confirmed: bool = False
    judged: tuple[Source, ...] = ()
    slight: Clue | None = None

    @property
    def evidence(self) -> Literal["strong", "weak"] | None:
        """See `Investigation.evidence`."""
        return None if self.service is None else "strong" if self.is_clear else "weak"

    @property
    def is_change(self) -> bool:
        """Whether a service is suspected, or logs or metrics without a service changed."""
        others = [each for each in self.clues if each.source != "traces"]
        return self.service is not None or any(each.strength >= NOTABLE for each in others)

    def without_cause(self) -> JudgedPeriod:
        """Return the verdict with its clues, but without a suspect."""
        return self._replace(service=None, is_clear=False, services=self.services.clear())

    def with_freeze(self, freeze: Freeze) -> JudgedPeriod:
        """Return the verdict against a frozen service; the times of its calls prove nothing."""
        clue = Clue(
            freeze.service, "traces", USUAL + _MEASURED, f"{freeze.service}: {freeze.reason}"
        )
        others = [each for each in self.clues if each.source != "traces"]
        services = with_sole_cause(self.services, freeze.service, freeze.reason)
        verdict = JudgedPeriod(
            self.period, freeze.service, freeze.is_clear, services, [clue, *others]
        )
        return verdict._replace(is_confirmed=freeze.is_clear)

    def with_any_candidate(self) -> JudgedPeriod:
        """Return the verdict with the service of the `slight` clue, if no other is suspected."""
        if self.service is not None or self.slight is None:
            return self
        service = str(self.slight.service)
        clues = strongest_first({*self.clues, self.slight})
        row = {"service": service, "blame": 1.0, "reason": self.slight.text}
        services = pl.DataFrame([row], schema=SERVICES)
        return self._replace(service=service, services=services, clues=clues)


def reach_verdict(
    period: Period, ranking: Ranking | None, others: list[Clue], callees: Mapping[str, set[str]]
) -> JudgedPeriod:
    """Return the verdict of all sources.

    Args:
        period: The period.
        ranking: What the traces show, if anything.
        others: The clues of logs and metrics.
        callees: The services that each one calls, directly or not.
    """
    slight = next((each for each in strongest_first(others) if each.service is not None), None)
    others = [each for each in others if not 0 < each.strength < NOTABLE]
    clues = strongest_first([*_clues_of(ranking), *others])
    services = pl.DataFrame(schema=SERVICES) if ranking is None else ranking.services
    services = services.select(*SERVICES)
    if scores(others, callees) and (ranking is None or not ranking.is_clear):
        by_score = scores(clues, callees)
        service = next(iter(by_score))
        is_clear = is_conclusive(service, others, callees)
        return JudgedPeriod(period, service, is_clear, _reranked(services, by_score, clues), clues)
    if ranking is None:
        return JudgedPeriod(
            period, None, is_clear=False, services=services, clues=clues, slight=slight
        )
    has_queue = ranking.services["has_queue"].head(1).any()
    confirms = ranking.is_clear and ranking.services["is_worse_itself"][0]
    return JudgedPeriod(
        period, ranking.service, ranking.is_clear, services, clues, has_queue, confirms
    )


def with_sole_cause(services: pl.DataFrame, service: str, reason: str) -> pl.DataFrame:
    """Return `Investigation.services` with all the blame on one service."""
    others = sorted(set(services["service"].drop_nulls()) - {service})
    rows = [{"service": service, "blame": 1.0, "reason": reason}]
    rows += [{"service": name, "blame": 0.0} for name in others]
    return pl.DataFrame(rows, schema=SERVICES).update(
        services.drop("blame", "reason"), on="service"
    )


def _clues_of(ranking: Ranking | None) -> list[Clue]:
    """Return a clue for each service that the traces blame."""
    if ranking is None:
        return []
    clues = []
    for row in ranking.services.filter(pl.col("blame") >= LEAST_BLAME).iter_rows(named=True):
        is_measured = row["is_certain"] and row["ambiguous"] < row["cost"] / 2
        strength = USUAL + row["blame"] * (_MEASURED if is_measured else _AMBIGUOUS)
        clues.append(Clue(row["service"], "traces", strength, f"{row['service']}: {row['reason']}"))
    return clues


def _reranked(
    services: pl.DataFrame, by_score: dict[str, float], clues: list[Clue]
) -> pl.DataFrame:
    """Return the services in the order of their scores, each with its best clue as the reason."""
    best = {each.service: each for each in reversed(clues) if each.strength > USUAL}
    total = sum(score - USUAL for score in by_score.values())
    rows = [
        (name, (score - USUAL) / total, None if best[name].source == "traces" else best[name].text)
        for name, score in by_score.items()
    ]
    ranked = pl.DataFrame(rows, {"service": str, "blame": float, "clue": str}, orient="row")
    return (
        ranked.join(
            services.drop("blame"), "service", "full", coalesce=True, maintain_order="left_right"
        )
        .with_columns(pl.col("blame").fill_null(0), reason=pl.coalesce("clue", "reason"))
        .select(*SERVICES)
    )
