"""Read samples in text: Prometheus' text format, OpenMetrics, and the output of promtool.

| format | line | time |
|---|---|---|
| ``/metrics``, ``/federate`` | ``up{job="a"} 1 1772452800000`` | milliseconds, optional |
| OpenMetrics | ``up{job="a"} 1 1772452800`` | seconds, optional |
| ``promtool tsdb dump`` | ``{__name__="up", job="a"} 1 1772452800000`` | milliseconds |
| ``promtool query`` | ``up{job="a"} => 1 @[1772452800]``, or a line for each value | seconds |

Samples keep their names, as in Prometheus. Types, help texts and exemplars are left out.
"""

from __future__ import annotations

import math
import re
from collections import defaultdict
from decimal import Decimal
from typing import TYPE_CHECKING, Final

from foundation_lab.formats.samples.parts import UNNAMED, SampleSource, pairs_of
from foundation_lab.units.clock import LATEST

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    import polars as pl

    from foundation_lab.formats.contents import Contents

_NAME: Final = r"[a-zA-Z_:][a-zA-Z0-9_:]*"
_QUOTED: Final = r'"(?:[^"\\]|\\.)*"'
_LABEL: Final = rf"({_NAME}|{_QUOTED})\s*(?:=\s*({_QUOTED})\s*)?"
"""A label, or a quoted name of a metric."""
_LABELS: Final = rf"\{{\s*(?:{_LABEL},\s*)*(?:{_LABEL})?\}}"
_SERIES: Final = rf"(?P<series>(?:{_NAME}\s*)?{_LABELS}|{_NAME}\s)"
_DIGITS: Final = r"[+-]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][+-]?[0-9]{1,3})?"
_VALUE: Final = rf"(?P<value>{_DIGITS}|[+-]?(?i:inf(?:inity)?|nan))"

_EXPOSED: Final = re.compile(rf"^{_SERIES}\s*{_VALUE}(?:\s+(?P<time>{_DIGITS}))?(?:\s+# .*)?$")
_QUERIED: Final = re.compile(rf"^(?:{_SERIES}\s*=>\s*)?(?:{_VALUE} @\[(?P<time>{_DIGITS})\])?$")

_SECONDS: Final = (10**8, 10**11)
"""Times in this range are seconds from 1973 on; larger ones would be after the year 5000."""

_Samples = dict[tuple[int, str], list[tuple[int | None, float]]]
"""Times in nanoseconds and values, by the number of their answer and the text of their series."""


def is_exposition(lines: pl.Series) -> bool:
    """Return whether the first lines of a file, without empty ones, are samples in text."""
    samples = lines.filter(~lines.str.starts_with("#"))
    matches = samples.str.contains(
        f"{_EXPOSED.pattern}|" + re.sub(r"P<\w+>", ":", _QUERIED.pattern)
    )
    if lines.str.contains(r'^# (?:(?:TYPE|HELP) \S+ |EOF$)|="[^"]*",?\} | @\[[0-9]').any():
        return 2 * matches.sum() > len(samples)
    # Any list of words and numbers has this form, but its words lack the underscores.
    return bool(matches.all() and samples.str.contains("_").any())


def read_exposition(path: Path, text: bytes, contents: Contents) -> None:
    """Add the samples in a text in UTF-8 to the contents."""
    is_query = re.search(rb"(?m) @\[[0-9.]+\]\s*$", text) is not None
    is_dump = text.lstrip().startswith(b"{__name__=")
    is_open_metrics = re.search(rb"(?m)^# EOF\s*$", text) is not None
    pattern = _QUERIED if is_query else _EXPOSED
    samples = _samples(path, text, pattern, contents, in_seconds=is_query or is_open_metrics)
    stated = [time for own in samples.values() for time, _ in own if time is not None]
    untimed = sum(map(len, samples.values())) - len(stated)
    default = max(stated, default=0)
    if stated:
        contents.count(
            path, "samples without a time, which were given the latest time in the file", untimed
        )
    else:
        contents.note(path, "one scrape without a time; for rates, save an answer of query_range")
    for (answer, series), own in samples.items():
        name, labels = _name_and_labels(series)
        values = [value for _, value in own]
        contents.add_series(
            name,
            labels,
            [default if time is None else time for time, _ in own],
            _with_markers(values) if is_dump else values,
            source=SampleSource(path, "answer" if is_query or is_dump else "export", str(answer)),
            dated=bool(stated),
            process=() if stated else pairs_of({"file": str(path)}),  # scrapes of several targets
        )


def _samples(
    path: Path, text: bytes, pattern: re.Pattern[str], contents: Contents, *, in_seconds: bool
) -> _Samples:
    samples: _Samples = defaultdict(list)
    answer, series = 0, None
    for position, line in _lines(text):
        found = pattern.match(line)
        if found is None:
            contents.skip(
                path,
                position,
                f"expected a metric sample, got {line[:100]!r}",
                is_record=line.split("{")[0].isidentifier() and "{" in line,
            )
            series = None if "=>" in line else series  # the values below are of another series
            continue
        series = found["series"] or series
        if found["value"] is None:
            answer += (answer, series) in samples  # an answer lists each series once
            continue
        time = None if found["time"] is None else _nanoseconds(found["time"], in_seconds=in_seconds)
        if series is None:
            contents.skip(path, position, "the value is not preceded by a series name")
        elif time is None and samples[answer, series]:
            contents.skip(
                path, position, f"duplicate sample of {series.strip()} without a timestamp"
            )
        elif time is not None and abs(time) > LATEST:
            contents.skip(
                path, position, f"timestamp {found['time']} is not in seconds or milliseconds"
            )
        else:
            samples[answer, series].append((time, float(found["value"])))
    return samples


def _with_markers(values: list[float]) -> list[float | None]:
    """Replace each single NaN by ``None``. A dump prints stale markers so, never two in a row."""
    is_nan = [True, *map(math.isnan, values), False]
    return [
        None if is_nan[place : place + 3] == [False, True, False] else value
        for place, value in enumerate(values)
    ]


def _lines(text: bytes) -> Iterator[tuple[str, str]]:
    """Yield the lines that are neither empty nor comments, with their positions."""
    for number, raw in enumerate(text.splitlines(), start=1):
        line = raw.decode(errors="replace").strip()
        if line and not line.startswith("#"):
            yield f"line {number}", line


def _nanoseconds(text: str, *, in_seconds: bool) -> int:
    """Convert a time; `in_seconds` decides only where its size does not.

    The line that marks OpenMetrics is the last one, so it is missing in a part of a file.
    """
    time, (least, most) = Decimal(text), _SECONDS
    is_seconds = time < most and (in_seconds or time >= least)
    return round(time * (10**9 if is_seconds else 10**6))


def _name_and_labels(series: str) -> tuple[str, dict[str, str]]:
    """Return the metric and the labels of a series; an empty label is the same as none.

    >>> _name_and_labels('up{job="a",zone=""}'), _name_and_labels('{"cpu.use", "a.b"="c"}')
    (('up', {'job': 'a'}), ('cpu.use', {'a.b': 'c'}))
    """
    name, _, inside = series.partition("{")
    labels = {}
    for key, value in re.findall(_LABEL, inside):
        labels[_unquoted(key) if value else "__name__"] = _unquoted(value or key)
    name = labels.pop("__name__", name.strip()) or UNNAMED
    return name, {key: value for key, value in labels.items() if value}


def _unquoted(text: str) -> str:
    inside = text[1:-1] if text.startswith('"') else text
    return re.sub(r'\\([\\"n])', lambda found: found[1].replace("n", "\n"), inside)
