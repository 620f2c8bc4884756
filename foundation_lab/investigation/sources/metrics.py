"""Clues in imported metrics: series whose level in a period is far outside their usual range.

The figures are from 73 faults in two public data sets, whose authors injected and labelled them:
Nezha (FSE 2023) and PetShop.
"""

from __future__ import annotations

import json
import math
import re
from collections import Counter
from functools import cached_property
from typing import Any, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.series.counters import SERIES, levels
from foundation_lab.investigation.clues import (
    HINT,
    NOTABLE,
    USUAL,
    Clue,
    below,
    without_pod,
)
from foundation_lab.investigation.period import Period
from foundation_lab.investigation.search.signals import (
    ERROR_METRIC,
    LATENCY_METRIC,
    OUTSIDE_METRIC,
    RESOURCE_METRIC,
    Signal,
)
from foundation_lab.investigation.search.windows import SignalTable
from foundation_lab.investigation.sources.owners import (
    is_host,
    owner_labels,
    owners_in_headings,
    shared_labels,
)
from foundation_lab.recording.events import Events
from foundation_lab.recording.manifest.schema import SAMPLE, Facts
from foundation_lab.recording.texts.redaction import HIDDEN, is_shown_of_metric
from foundation_lab.recording.texts.secrets import without_secrets


class _Kind(NamedTuple):
    """What a metric measures.

    Attributes:
        pattern: Finds the kind in a name in lower case.
        signal: As what it is searched for incidents, if at all.
        sign: The harmful direction: 1 is up, -1 down, 0 either.
        weight: How much a change says about the cause. A lack of resources says most, and traffic
            least, since it follows any fault. With equal weights, one cause was lost.
        resolution: The least usual range, as a share of the level. Without it, the series that
            is nearly constant would always be the most unusual; two causes were lost.
    """

    pattern: str
    signal: Signal | None
    sign: int = 1
    weight: float = 1.0
    resolution: float = 0.1


_ERRORS: Final = _Kind("error|fail|timeout|exception|5xx|restart|oom_|reject|dropped", ERROR_METRIC)
_SUCCESS: Final = _Kind(
    "success|(?<!un)availab|(^|_)(up|ready|healthy)$", ERROR_METRIC, sign=-1, resolution=0.002
)
"""A rate of success lies near its maximum, so a small share of it is already a large change."""
_LATENCY: Final = _Kind(r"latenc|duration|response_?time|delay|(^|_)p\d\d+(_|$)", LATENCY_METRIC)
_QUEUES: Final = _Kind("queue|backlog|pending|waiting|(^|_)lag(_|$)", LATENCY_METRIC)
_RESOURCES: Final = _Kind("cpu|mem(?!ber|cache)|heap", RESOURCE_METRIC, weight=1.5)
_FREE: Final = _Kind(
    "free|idle|(mem|disk|space).*avail|avail.*(mem|disk|space|bytes)", RESOURCE_METRIC, sign=-1
)
_CONSTANT: Final = _Kind(
    "limit|timestamp|uptime|(_info|_created|_time_seconds)$", None, sign=0, weight=0.0
)
_OTHER: Final = _Kind("", None, sign=0, weight=0.5)
_KINDS: Final = (_CONSTANT, _FREE, _ERRORS, _SUCCESS, _LATENCY, _QUEUES, _RESOURCES, _OTHER)
"""The first match counts."""

_TINY: Final = 1e-9
"""Keeps the logarithm of a series of zeros finite."""

_STATUSES: Final = re.compile("(status|code|outcome|result)$")
_FAILED: Final = re.compile(r"(?i)^5(\d\d|xx)$|error|fail|timeout|unavailable")

_FEWEST_SAMPLES: Final = 3
"""The usual samples that give weak evidence: the fewest whose median ignores an outlier."""

_SURE_SAMPLES: Final = 5
"""The usual samples that can give strong evidence. This is a judgement: fewer understate the range,
and more would leave short exports without an answer."""

ENOUGH_SAMPLES: Final = 40
"""The length of a series that is searched for incidents: twice the baseline of an episode."""

_TAIL: Final = 0.02
"""The share of the usual samples on each side that lie outside the usual range, so that a rare
spike does not widen it."""

_HELD: Final = 0.25
"""The share of a period for which a level must be held; single samples are often far off."""

_FEWEST_RECENT: Final = 2
"""The samples just before a period that are judged apart; a single one may be an outlier."""

_FULL_WEIGHT: Final = 3
"""The number of samples in a period from which a series counts in full. Without this discount, two
causes were lost, and a healthy period had strong evidence."""

_FARTHEST: Final = 1000
"""The largest distance that counts, in usual ranges, so that a damaged value has a limit."""

_FROM_ZERO: Final = 4
_ERRORS_FROM_ZERO: Final = 20
"""The distances of a series that was always 0, for which there is no range to measure with. The
first is just `NOTABLE`, as an idle service may wake up; the second is just `STRONG`."""

_VALUE, _TIME = pl.col("value"), pl.col("time")


class _Series(NamedTuple):
    """The service and kind of a series, the limit of its strength, and its name in sentences.

    `family` is the same for the series that measure the same in each replica of a service.
    """

    service: str | None
    kind: _Kind
    limit: float
    signal: Signal | None
    name: str
    unit: str
    family: str


class Metrics:
    """The imported metrics of a recording."""

    source: Final = "metrics"

    def __init__(self, recording: Events) -> None:
        self._samples = levels(recording.frame(SAMPLE)).with_columns(
            series=pl.struct(*SERIES, "form").rank("dense") - 1
        )
        distinct = self._samples.unique("series").sort("series")
        labels = [json.loads(each or "{}") for each in distinct["labels"]]
        owners = owner_labels(labels)
        bare = [name for name, own in zip(distinct["metric"], labels, strict=True) if not own]
        in_headings = owners_in_headings(bare)
        self._series = [
            _of_heading(metric, form, in_headings[metric], recording)
            if metric in in_headings and not own
            else _described(metric, form, own, owners, recording.facts)
            for metric, form, own in zip(distinct["metric"], distinct["form"], labels, strict=True)
        ]
        # Exporters write a latency of 0 when there was no request.
        is_idle = self._of_series([each.kind is _LATENCY for each in self._series]) & (_VALUE == 0)
        self._samples = self._samples.filter(~is_idle).drop("labels")

    def find_clues(self, period: Period) -> list[Clue] | None:
        """Return the clues of a period; ``None`` if no series has enough samples to be judged."""
        during, before = period.sides
        samples = self._with_baselines(self._samples.filter(during | before), before)
        figures = _figures(samples, period)
        if figures.is_empty():
            return None
        found = (_clue(self._series[row["series"]], row) for row in figures.iter_rows(named=True))
        return [each for each in found if each is not None]

    @property
    def can_be_searched(self) -> bool:
        """Whether a series is long enough, and has a name that gives its harmful direction."""
        return not self._searchable.is_empty()

    @cached_property
    def _searchable(self) -> pl.DataFrame:
        is_known = self._of_series([each.signal is not None for each in self._series])
        is_long = pl.len().over("series") >= ENOUGH_SAMPLES
        return self._samples.filter(is_known, is_long, _VALUE >= 0)

    def add_to(self, table: SignalTable) -> None:
        """Add the series that can be searched."""
        table.services.update(each.service for each in self._series if each.service)
        rows = self._searchable.with_columns(
            service=self._of_series([each.service for each in self._series]).cast(pl.String),
            name=self._of_series(_number_repeated([each.name for each in self._series])),
        )
        kinds = [(each.kind, each.signal) for each in self._series]
        for kind, signal in dict.fromkeys(kinds):
            if signal is not None:
                own = rows.filter(self._of_series([each == (kind, signal) for each in kinds]))
                table.add_samples(signal, own.with_columns(level=_level(kind)))

    def _of_series(self, values: list[Any]) -> pl.Expr:
        """Return for each sample the value of its series."""
        return pl.lit(pl.Series(values)).gather(pl.col("series"))

    def _with_baselines(self, samples: pl.DataFrame, before: pl.Expr) -> pl.DataFrame:
        """Return the samples, with usual ones for the series that began to exist late.

        Most exporters create the series of a status when it first occurs, so a counter of errors
        was 0 whenever its service was scraped. Any other series gets the samples of an earlier pod.
        """
        rows = samples.with_columns(
            service=self._of_series([each.service for each in self._series]).cast(pl.String),
            family=self._of_series([each.family for each in self._series]),
        )
        usual = rows.filter(before).with_columns(length=pl.len().over("series"))
        new = rows.filter(~before.any().over("series")).unique("series")
        is_error = self._of_series([each.kind is _ERRORS for each in self._series])
        counts_errors = is_error & (pl.col("form") == "rate")
        scrapes = usual.select("service", "time", value=0.0).unique()
        counters = new.filter(counts_errors).select("series", "service")
        zeros = scrapes.join(counters, on="service", nulls_equal=True)
        longest = pl.col("series").sort_by("length", "series").last().over("family")
        earlier = usual.filter(pl.col("series") == longest).select("family", "time", "value")
        borrowed = earlier.join(new.filter(~counts_errors).select("series", "family"), on="family")
        return pl.concat([rows, zeros, borrowed], how="diagonal").sort("time", maintain_order=True)


def _number_repeated(names: list[str]) -> list[str]:
    """Return distinct names; series whose labels are hidden may have the same."""
    seen: Counter[str] = Counter()
    distinct = []
    for name in names:
        seen[name] += 1
        distinct.append(name if seen[name] == 1 else f"{name} ({seen[name]})")
    return distinct


def _level(kind: _Kind) -> pl.Expr:
    """Return a logarithm of the samples that rises when they become worse.

    Half of a typical value is added first, so that an idle service that wakes up is no incident.
    """
    if kind is _SUCCESS:
        best = _VALUE.max().over("series")
        return (best - _VALUE + kind.resolution * best + _TINY).log()
    typical = pl.max_horizontal(_VALUE.median().over("metric"), _VALUE.mean().over("series"))
    if kind is _FREE:
        return -(_VALUE + kind.resolution * typical + _TINY).log()
    return (_VALUE + typical / 2 + _TINY).log()


def _of_heading(metric: str, form: str, owner: str, recording: Events) -> _Series:
    """Return a series whose name begins with its service; the import made ``_`` of each ``-``."""
    service = owner if owner in recording.calls["service"] else owner.replace("_", "-")
    return _described(
        metric.removeprefix(f"{owner}_"), form, {"service": service}, ["service"], recording.facts
    )


def _described(
    metric: str, form: str, labels: dict[str, str], owners: list[str], facts: Facts
) -> _Series:
    """Return what the name and the labels of a series say about it."""
    name = metric.lower()
    kind = next(each for each in _KINDS if re.search(each.pattern, name))
    if form == "rate":
        if any(_STATUSES.search(key) and _FAILED.search(text) for key, text in labels.items()):
            kind = _ERRORS
        elif kind.sign < 0 or "idle" in labels.values() or name.endswith("_count"):
            kind = kind if kind is _ERRORS else _OTHER
    label = next((each for each in owners if labels.get(each)), None)
    owner = None if label is None else labels[label]
    # The time of a client is that of its callees, and a node is shared by many services. Without
    # this rule, six causes were lost, and six more were wrong with strong evidence.
    is_about_others = (kind is _LATENCY and "client" in name) or (
        name.startswith("node") and not is_host(label)
    )
    shown = {
        key: text if is_shown_of_metric(key, facts) else HIDDEN for key, text in labels.items()
    }
    details = ", ".join(f"{key}={text}" for key, text in shown.items() if key != label)
    text = f"the mean of {metric}" if form == "mean" else metric
    text += (f"{{{details}}}" if details else "") + ("" if owner is None else f" of {owner}")
    service = None if owner is None or is_about_others else without_pod(owner)
    limit = HINT if kind is _OTHER or is_about_others else math.inf
    family = repr((service or owner, metric, form, shared_labels(labels)))
    unit = "/s" if form == "rate" else ""
    signal = OUTSIDE_METRIC if kind.signal and is_about_others else kind.signal
    return _Series(service, kind, limit, signal, text, unit, family)


def _figures(samples: pl.DataFrame, period: Period) -> pl.DataFrame:
    """Return the usual range of each series, and its levels in the period and just before it.

    The samples just before the period are not taken as usual, since a fault often begins a little
    before the time that a user gives.
    """
    during, before = period.sides
    is_earlier = period.start > _TIME
    count, usual_count = (each.sum().over("series") for each in (during, before))
    place_from_end = is_earlier.cum_sum(reverse=True).over("series")
    is_recent = is_earlier & (place_from_end <= (count // 2).clip(_FEWEST_RECENT))
    can_spare = (before & ~pl.col("is_recent")).sum().over("series") >= _SURE_SAMPLES
    inside, recent, usual = (_VALUE.filter(each) for each in (during, "is_recent", "is_usual"))
    is_long = inside.len() > 1 / _HELD

    def held(share: float) -> pl.Expr:
        return pl.when(is_long).then(inside.quantile(share, "linear")).otherwise(inside.median())

    return (
        samples.filter(count > 0, usual_count >= _FEWEST_SAMPLES)
        .with_columns(is_recent=is_recent)
        .with_columns(is_usual=before & ~(pl.col("is_recent") & can_spare))
        .group_by("series")
        .agg(
            pl.col("metric").drop_nulls().first(),
            count=inside.len(),
            usual_count=usual.len(),
            middle=usual.median(),
            low=usual.quantile(_TAIL),
            high=usual.quantile(1 - _TAIL),
            now_high=held(1 - _HELD),
            now_low=held(_HELD),
            peak_high=inside.max(),
            peak_low=inside.min(),
            recent_high=recent.quantile(0.5, "lower"),
            recent_low=recent.quantile(0.5, "higher"),
        )
        .with_columns(common_width=(pl.col("high") - pl.col("low")).median().over("metric"))
    )


def _clue(series: _Series, row: dict[str, Any]) -> Clue | None:
    """Return the clue of a series, given its row of `_figures`; ``None`` if it is as usual."""
    kind, middle = series.kind, row["middle"]
    sign = kind.sign or (1 if row["now_high"] - middle > middle - row["now_low"] else -1)
    side = "high" if sign > 0 else "low"
    now, peak, recent = (row[f"{name}_{side}"] for name in ("now", "peak", "recent"))
    width = max(row["high"] - row["low"], abs(middle) * kind.resolution)
    propagates = kind.signal in {ERROR_METRIC, LATENCY_METRIC}
    if not propagates:  # a few samples of an idle service do not show how much it can vary
        width = max(width, row["common_width"])
    from_zero = _ERRORS_FROM_ZERO if kind is _ERRORS else _FROM_ZERO

    def doublings(value: float) -> float:
        if (change := (value - middle) * sign) <= 0:
            return 0.0
        return math.log2(1 + min(change / width if width else from_zero, _FARTHEST))

    def text(value: float) -> str:
        return f"{float(f'{value:.3g}'):,.12g}{series.unit}"

    limit = series.limit if row["usual_count"] >= _SURE_SAMPLES else HINT
    strength = below(limit, kind.weight * doublings(now) * min(row["count"] / _FULL_WEIGHT, 1))
    is_slight = strength < NOTABLE
    if is_slight:
        if doublings(peak) <= USUAL:
            return None
        strength = below(NOTABLE, kind.weight * doublings(peak))
    level, verb = (peak, "reached") if is_slight else (now, "was")
    said = f"{without_secrets(series.name)} {verb} {text(level)} instead of {text(middle)}"
    if recent is not None and (recent - middle) * sign > (level - middle) * sign / 2:
        said += f", but it was already unusual before the period: {text(recent)}"
        return None if is_slight else Clue(series.service, "metrics", 0.0, said)
    if row["low"] < row["high"]:
        said += f" (usually {text(row['low'])} to {text(row['high'])})"
    return Clue(series.service, "metrics", strength, said, propagates)
