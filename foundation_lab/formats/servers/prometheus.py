"""The HTTP API of Prometheus, and of servers that share it; times are milliseconds since 1970.

Long periods are asked for in parts that begin at fixed times, so that the cache has them in a later
run. A part that passes a limit of the server is halved.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final, Generic, NamedTuple, TypeVar

import msgspec
import numpy as np

from foundation_lab.formats.servers.connection import Denied, Refused, RequestFailed, TooMuch
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.units.quantities import as_seconds

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from numpy.typing import NDArray

    from foundation_lab.formats.servers.connection import ServerApi
    from foundation_lab.formats.servers.period import QueryPeriod

Data = TypeVar("Data")

_STEPS: Final = 2880
"""The steps in one query: half a day at 15 s. Prometheus allows 11,000."""

_SAMPLED: Final = 4 * 3_600_000
"""The length of one query for samples: 25 MB for 1,000 series at 15 s."""

_SHORTEST: Final = 60_000
"""If the samples of this length pass a limit, there are too many series."""

_SEARCHES: Final = 300
"""The further requests that may be spent on finding the steps at which an expression fails."""

_FAILS_OFTEN: Final = (
    "an expression fails so often that the steps around its failures are also skipped"
)

_INVALID: Final = 400
_CANNOT_EXECUTE: Final = 422

_USUAL_INTERVAL: Final = 60.0
"""The default of Prometheus's ``evaluation_interval``, in seconds."""


class _Answer(msgspec.Struct, Generic[Data], rename="camel"):
    status: str
    data: Data
    warnings: list[str] | None = None
    infos: list[str] | None = None
    is_partial: bool = False

    @property
    def is_whole(self) -> bool:
        return not (self.warnings or self.is_partial)


class _Series(msgspec.Struct):
    metric: dict[str, str]
    values: msgspec.Raw = msgspec.Raw(b"[]")
    histograms: msgspec.Raw = msgspec.Raw()


class _Matrix(msgspec.Struct):
    result: list[_Series] | None


class ActiveAlert(msgspec.Struct, rename="camel"):
    """A pending or firing alert; `active_at` is the time of an evaluation."""

    active_at: str = ""


class ServerRule(msgspec.Struct):
    """A rule that the server evaluates."""

    name: str = ""
    alerts: list[ActiveAlert] | None = None


class ServerGroup(msgspec.Struct, rename="camel"):
    """A group of rules that the server evaluates every `interval` seconds."""

    name: str
    interval: float = 0.0
    last_evaluation: str = ""
    rules: list[ServerRule] | None = None


class _Groups(msgspec.Struct):
    groups: list[ServerGroup] | None


class Points(NamedTuple):
    """Values of one series, whose labels include its name if it has one."""

    labels: dict[str, str]
    times: NDArray[np.int64]
    values: NDArray[np.float64]


class RangeAnswer(NamedTuple):
    """The answer for the times from `first` to `last`, or the reason why there is none."""

    first: int
    last: int
    series: list[Points]
    failure: str = ""


class Prometheus:
    """A server with the API of Prometheus.

    Attributes:
        name: What the server says that it is.
        version: The major version of Prometheus whose results it gives; 3 if that is unknown.
        problems: Why answers may be incomplete, each with the first query concerned.
        remarks: The same for what the server only points out.

    Raises:
        Refused: The server does not have this API.
    """

    def __init__(self, connection: ServerApi) -> None:
        self.connection = connection
        self.problems: dict[str, str] = {}
        self.remarks: dict[str, str] = {}
        self._names: dict[tuple[QueryPeriod, str | None], list[str]] = {}
        self._shown: dict[str, str] = {}
        self._taken: set[str] = set()
        build = self._optional("status/buildinfo", dict[str, Any]) or {}
        if not build:
            connection.get("api/v1/query", _Answer[Any], {"query": "1"})
        version, application = str(build.get("version", "")), build.get("application")
        # Thanos has a version below 1, and VictoriaMetrics states only that of an old Prometheus.
        is_original = not application and "goVersion" in build and version[:2] in ("2.", "3.")
        name = "Prometheus" if is_original else application
        unknown = "a server with the API of Prometheus"
        self.name = connection.shown(f"{name} {version}") if name else unknown
        self.version = int(version[0]) if is_original else 3
        runtime = self._optional("status/runtimeinfo", dict[str, Any]) or {}
        connection.identity = f"{self.name} {runtime.get('startTime')}"

    def groups(self) -> list[ServerGroup]:
        """Return the deployed groups of rules, if the server lists them."""
        found = self._optional("rules", _Groups)
        return (found.groups or []) if found else []

    def evaluation_interval(self) -> float:
        """Return the seconds between the evaluations of a group that names none."""
        settings = self._optional("status/config", dict[str, str]) or {}
        found = re.search(r"^  evaluation_interval: (\w+)", settings.get("yaml", ""), re.MULTILINE)
        return (as_seconds(found[1]) if found else None) or _USUAL_INTERVAL

    def names(self, period: QueryPeriod, selector: str | None = None) -> list[str]:
        """Return the metrics, or those that match a selector, in the blocks around a period."""
        query = {"start": _seconds(period.start), "end": _seconds(period.end)}
        if selector is not None:
            query["match[]"] = selector
        path = "api/v1/label/__name__/values"
        if (period, selector) not in self._names:
            answer = self.connection.get(path, _Answer[list[str] | None], query)
            self._names[period, selector] = answer.data or []
        return self._names[period, selector]

    def samples(self, selector: str, period: QueryPeriod) -> Iterator[RangeAnswer]:
        """Yield the stored samples before the end of a period; the API omits stale markers.

        Raises:
            Refused: The selector is invalid, or matches more series than the server returns.
        """
        first, length = period.start, _SAMPLED
        while first < period.end:
            last = min(period.end, (first // length + 1) * length) - 1
            query = {"query": f"{selector}[{last - first + 1}ms]", "time": _seconds(last)}
            try:
                found = self._matrix("query", query, selector, last)
            except TooMuch:
                if length <= _SHORTEST:
                    raise
                length //= 2
                continue
            except Refused as error:
                if error.status != _INVALID:
                    raise
                remedy = 'specify a metric with or without labels, such as up{job="shop"}'
                reason = f"{selector} is not a selector; {remedy} ({error.reason})"
                raise Refused(self.connection.url, error.status, reason) from None
            # In Prometheus 2, a window includes the millisecond before `first`.
            yield RangeAnswer(first, last, [_since(first, each) for each in found])
            first = last + 1

    def steps(self, expression: str, first: int, last: int, step: int) -> Iterator[RangeAnswer]:
        """Yield the results of an expression at `first` and every `step` up to `last`.

        An error at one step, such as a match with several series, fails a whole query. A rule would
        lack only that result, so such steps are searched for.

        Raises:
            RequestFailed: The server cannot be reached, or fails whatever the expression.
        """
        most, searches = _STEPS, _SEARCHES
        while first <= last:
            most = most if searches > 0 else _STEPS  # smaller parts did not help
            count = min(most - first // step % most, (last - first) // step + 1)
            pending = [(first, count)]
            first += count * step
            while pending:
                begin, count = pending.pop()
                end = begin + (count - 1) * step
                try:
                    found = self._range(expression, begin, end, step)
                except Refused as error:
                    is_limit = isinstance(error, TooMuch)
                    if not is_limit and error.status not in (_INVALID, _CANNOT_EXECUTE):
                        raise  # not about the expression, such as a proxy's page for logging in
                    may_help = count > 1 and (is_limit or error.status == _CANNOT_EXECUTE)
                    if not may_help or searches <= 0:
                        if may_help:
                            self.problems.setdefault(_FAILS_OFTEN, expression)
                        searches -= 1
                        yield RangeAnswer(begin, end, [], error.reason)
                        continue
                    if is_limit:
                        most = min(most, (count + 1) // 2)
                    else:
                        searches -= 1
                    half = count // 2
                    pending += [(begin + half * step, count - half), (begin, half)]
                else:
                    yield RangeAnswer(begin, end, found)

    def _range(self, expression: str, first: int, last: int, step: int) -> list[Points]:
        period = {"start": _seconds(first), "end": _seconds(last), "step": f"{step}ms"}
        # Without nocache, VictoriaMetrics moves the steps to multiples of their length.
        query = {"query": expression, **period, "nocache": "1"}
        found = self._matrix("query_range", query, expression, last)
        if any(((each.times - first) % step).any() for each in found):
            problem = (
                "the server shifted the evaluation times, so alerts may be off by one interval"
            )
            self.problems.setdefault(problem, expression)
        return [
            each._replace(labels={name: self._label(text) for name, text in each.labels.items()})
            for each in found
        ]

    def _label(self, value: str) -> str:
        """Return the value of a label without the secrets of a URL; values remain distinct."""
        if "://" not in value:
            return value
        if value not in self._shown:
            text = cleaned = without_secrets(value)
            number = 1
            while text in self._taken:
                number += 1
                text = f"{cleaned} ({number})"
            self._shown[value] = text
            self._taken.add(text)
        return self._shown[value]

    def _matrix(self, path: str, query: Mapping[str, str], about: str, last: int) -> list[Points]:
        looks_ahead = re.search(r"offset\s*-|@", about) is not None
        newest = None if looks_ahead else last / 1000
        answer = self.connection.get(f"api/v1/{path}", _Answer[_Matrix], query, newest=newest)
        result = answer.data.result or []
        problems = list(answer.warnings or ())
        if answer.is_partial:
            problems.append("the result is partial, because a storage node did not respond")
        if any(each.histograms for each in result):
            problems.append("native histograms are skipped; use histogram_quantile or _count")
        for text in problems:
            self.problems.setdefault(self.connection.shown(text), about)
        for text in answer.infos or ():
            self.remarks.setdefault(self.connection.shown(text), about)
        try:
            return [_points(each) for each in result]
        except (ValueError, TypeError):
            message = f"{self.connection.url}: the response for {about} contains invalid samples"
            raise RequestFailed(message) from None

    def _optional(self, path: str, kind: type[Data]) -> Data | None:
        """Return the data of an endpoint that other servers and proxies may not offer."""
        try:
            return self.connection.get(f"api/v1/{path}", _Answer[kind]).data  # type: ignore[valid-type]
        except (Refused, Denied):
            return None


def _points(series: _Series) -> Points:
    """Decode pairs such as ``[1.5,"7"]`` as one list of numbers, which is several times as fast."""
    text = bytes(series.values).translate(None, b'[]"')
    try:
        numbers = msgspec.json.decode(b"[%s]" % text, type=list[float])
    except msgspec.DecodeError:  # NaN and Inf are not JSON
        numbers = [] if text == b"null" else list(map(float, text.split(b",")))
    times, values = np.fromiter(numbers, float, len(numbers)).reshape(-1, 2).T
    return Points(series.metric, np.rint(times * 1000).astype(np.int64), values.copy())


def _since(first: int, points: Points) -> Points:
    kept = points.times >= first
    return Points(points.labels, points.times[kept], points.values[kept])


def _seconds(milliseconds: int) -> str:
    return f"{milliseconds / 1000:.3f}"
