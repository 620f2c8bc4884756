"""The result of an investigation, and its sentences."""

from __future__ import annotations

import html
from dataclasses import dataclass, field
from typing import Final, Literal, NamedTuple

import polars as pl

from foundation_lab.analytics.investigation.worst_period import ENOUGH_REQUESTS
from foundation_lab.analytics.wording import duration_text, share_text
from foundation_lab.clock import Clock

SERVICES: Final = {
    "service": pl.String,
    **dict.fromkeys(
        ("self_time_before", "self_time", "errors_before", "errors", "blame"), pl.Float64
    ),
    "reason": pl.String,
    "time_per_request_before": pl.Float64,
    "time_per_request": pl.Float64,
}
"""The columns of `Investigation.services`."""

_SHOWN: Final = 5
_MORE_ERRORS, _SLOWER = 0.01, 1.15


class Requests(NamedTuple):
    """The requests of a period: their number, the share that failed, and seconds of the others."""

    total: int = 0
    errors: float = 0.0
    p50: float | None = None
    p99: float | None = None

    @classmethod
    def of(cls, requests: pl.DataFrame) -> Requests:
        """Return the figures of a frame with `outcome` and `duration`."""
        good = requests["duration"].filter(requests["outcome"] == "ok")
        errors = (len(requests) - len(good)) / max(len(requests), 1)
        return cls(len(requests), errors, *(good.quantile(q, "linear") for q in (0.5, 0.99)))


@dataclass(frozen=True, slots=True, repr=False)
class Investigation:
    """Result of `investigate`; it prints as its `sentences`.

    Attributes:
        start: When the behaviour changed, in seconds; ``None`` if no change was found.
        end: When it was as before, or the end of the recording.
        service: The most probable cause, however weak the `evidence`.
        requests: Evidence over time: `time`, `count`, `rate`, `error_ratio`, `p50` and `p99` (of
            successful requests, in seconds), and `is_changed`.
        services: Evidence by service, the most probable cause first. `self_time_before` and
            `self_time` are the mean seconds that a call spent in the service itself.
            `errors_before` and `errors` are the share of calls whose failure began there. `blame`
            is the share of the change that the service explains, and `reason` describes what
            changed. `time_per_request_before` and `time_per_request` are the mean self time plus
            transit time per request that reached the service (null for fewer than 3 requests). For
            a pool, only checkouts that had to wait count as calls.
        events: Faults, deployments, alerts, stops and restarts from shortly before the change to
            its end: `time`, `event`, `subject` and `detail`.
        periods: Up to ten periods in which requests were worse than usual, the worst first:
            `start`, `end`, `service` and `evidence`. The other attributes concern the first one.
        status: ``changed``, ``unchanged``, or ``too few`` requests to judge.
        evidence: ``strong`` if times or errors put more than twice as much blame on `service` as on
            any other service, else ``weak``; ``None`` if no service is named.
        normal: The periods that the change was compared with, as starts and ends in seconds.
        during: The requests of the period; all requests if there is none.
        before: The requests of the `normal` periods.
        clock: The wall clock of the recording.
    """

    start: float | None
    end: float | None
    service: str | None
    requests: pl.DataFrame
    services: pl.DataFrame
    events: pl.DataFrame
    periods: pl.DataFrame
    status: Literal["changed", "unchanged", "too few"] = "changed"
    evidence: Literal["strong", "weak"] | None = None
    normal: tuple[tuple[float, float], ...] = ()
    during: Requests = field(default_factory=Requests)
    before: Requests = field(default_factory=Requests)
    clock: Clock = field(default_factory=Clock)

    @property
    def runner_up(self) -> str | None:
        """The second most probable cause; ``None`` if no other service has 1 % of the blame."""
        others = self.services[1:].filter(pl.col("blame") >= 1 / 100)["service"]
        return others[0] if len(others) else None

    @property
    def sentences(self) -> list[str]:
        """The answer as plain text: what changed and when, the cause, then further evidence."""
        if self.status == "too few":
            return [self._too_few()]
        if self.start is None or self.end is None:
            return [f"The behaviour did not change{' in this period' if self.normal else ''}."]
        lines = [f"From {self.clock.period(self.start, self.end)}, {self._symptom()}."]
        lines += self._causes()
        for time, event, subject, detail in self.events.head(_SHOWN).iter_rows():
            lines.append(f"{self.clock.text(time)}: {event} {subject} ({detail})")
        if len(self.events) > _SHOWN:
            lines.append(f"and {len(self.events) - _SHOWN} more events")
        for start, end, service, evidence in self.periods[1:].iter_rows():
            cause = f"probably explained by {service}" if evidence == "strong" else "cause unclear"
            lines.append(f"Also from {self.clock.period(start, end)}, {cause}.")
        return lines

    def __repr__(self) -> str:
        return "\n".join(
            "".join(each if each.isprintable() else repr(each)[1:-1] for each in line)
            for line in self.sentences
        )

    def _repr_html_(self) -> str:
        return "<br>".join(html.escape(line) for line in self.sentences)

    def _too_few(self) -> str:
        count = f"There are too few requests to judge: {self.during.total:,}"
        if self.normal:
            return f"{count} in this period and {self.before.total:,} to compare them with."
        return f"{count}. Ruling out a change takes {ENOUGH_REQUESTS} to one service."

    def _symptom(self) -> str:
        now, usual = self.during, self.before
        parts = []
        if now.errors > usual.errors + _MORE_ERRORS:
            share, before = share_text(now.errors), share_text(usual.errors)
            parts.append(f"{share} of the requests failed instead of {before}")
        slower = [
            f"{name} {duration_text(new)} instead of {duration_text(old)}"
            for name, new, old in (("p50", now.p50, usual.p50), ("p99", now.p99, usual.p99))
            if new is not None and old is not None and new > _SLOWER * old
        ]
        if slower and now.errors < 1 - _MORE_ERRORS:
            subject = "the others" if parts else "requests"
            parts.append(f"{subject} were slower: {', '.join(slower)}")
        return ", and ".join(parts) or "some calls changed, but requests as a whole were no worse"

    def _causes(self) -> list[str]:
        reasons = dict(self.services.select("service", "reason").iter_rows())
        if self.service is None:
            return ["No single service explains it."]
        first = f"{self.service}: {reasons[self.service]}."
        if self.evidence == "strong":
            lines = [f"The cause is probably {first}"]
        else:
            lines = ["The evidence is too weak to name the cause.", f"One candidate is {first}"]
        if self.runner_up is not None:
            lines.append(f"The runner-up is {self.runner_up}: {reasons[self.runner_up]}.")
        longest = self.services.row(self.services["self_time"].arg_max() or 0, named=True)
        name, now, before = longest["service"], longest["self_time"], longest["self_time_before"]
        if (
            name not in {self.service, self.runner_up}
            and longest["reason"]
            and not longest["blame"]
        ):
            usual = "" if before is None else f" instead of {duration_text(before)}"
            each = f"{duration_text(now)} per call{usual}"
            lines.append(f"The longest self time is that of {name}: {each}.")
        return lines
