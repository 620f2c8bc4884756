"""The functions of templates, and values as Go prints them."""

from __future__ import annotations

import html
import json
import math
import operator
import re
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from urllib.parse import quote_plus

from foundation_lab.telemetry.metrics.notation import seconds
from foundation_lab.telemetry.metrics.regex import expanded, pattern

if TYPE_CHECKING:
    from collections.abc import Callable


class Sample(NamedTuple):
    """A series in the result of ``query``; the fields have the names that templates use."""

    Labels: dict[str, str]
    Value: float


def text_of(value: Any) -> str:
    """Return a value as Go prints it.

    >>> text_of(0.1), text_of(5.0), text_of(1234567.8), text_of(float("inf"))
    ('0.1', '5', '1.2345678e+06', '+Inf')
    """
    if isinstance(value, float):
        return _number(value)
    if isinstance(value, dict):
        return f"map[{' '.join(f'{name}:{text_of(value[name])}' for name in sorted(value))}]"
    if isinstance(value, list):
        return f"[{' '.join(map(text_of, value))}]"
    return str(value).lower() if isinstance(value, bool) else str(value)


def _number(value: float) -> str:
    if not math.isfinite(value):
        return _special(value)
    text = repr(float(value))
    if value and not 1e-4 <= abs(value) < 1e6:
        digits = text.partition("e")[0].replace(".", "").strip("-0")
        return f"{value:.{len(digits) - 1}e}"
    return text.removesuffix(".0")


def _special(value: float) -> str:
    return "NaN" if math.isnan(value) else "+Inf" if value > 0 else "-Inf"


def _digits(value: float) -> str:
    return f"{value:.4g}" if math.isfinite(value) else _special(value)


# -- Functions -------------------------------------------------------------------------------------


def _humanize(value: str | float) -> str:
    """Return a number with a prefix of the SI.

    >>> _humanize(1234567), _humanize(0.0012), _humanize(0)
    ('1.235M', '1.2m', '0')
    """
    return _scaled(float(value), 1000, "kMGTPEZY", small=True)


def _humanize1024(value: str | float) -> str:
    """Return a number with a binary prefix.

    >>> _humanize1024(2048)
    '2ki'
    """
    number = float(value)
    if abs(number) <= 1:
        return _digits(number)
    text = _scaled(number, 1024, "kMGTPEZY", small=False)
    return f"{text}i" if text[-1].isalpha() and math.isfinite(number) else text


def _scaled(value: float, base: int, prefixes: str, *, small: bool) -> str:
    if not value or not math.isfinite(value):
        return _digits(value)
    prefix = ""
    if abs(value) >= 1:
        for each in prefixes:
            if abs(value) < base:
                break
            prefix, value = each, value / base
    elif small:
        for each in "munpfazy":
            if abs(value) >= 1:
                break
            prefix, value = each, value * base
    return f"{_digits(value)}{prefix}"


def _humanize_percentage(value: str | float) -> str:
    """Return a share in percent.

    >>> _humanize_percentage(0.0123456)
    '1.235%'
    """
    return f"{_digits(float(value) * 100)}%"


def _humanize_duration(value: str | float) -> str:
    """Return seconds in larger or smaller units.

    >>> _humanize_duration(93784), _humanize_duration(90), _humanize_duration(0.25)
    ('1d 2h 3m 4s', '1m 30s', '250ms')
    """
    number = float(value)
    if not math.isfinite(number):
        return _digits(number)
    if abs(number) < 1:
        return f"{_scaled(number, 1000, '', small=True)}s"
    sign, number = "-" if number < 0 else "", abs(number)
    minutes, rest = divmod(int(number), 60)
    hours, minutes = divmod(minutes, 60)
    days, hours = divmod(hours, 24)
    if days:
        return f"{sign}{days}d {hours}h {minutes}m {rest}s"
    if hours:
        return f"{sign}{hours}h {minutes}m {rest}s"
    return f"{sign}{minutes}m {rest}s" if minutes else f"{sign}{_digits(number)}s"


def _printf(layout: str | float, *values: str | float) -> str:
    """Return values in a layout of Go's `fmt.Sprintf`.

    >>> _printf("%.2f of %s", 0.256, "shop")
    '0.26 of shop'
    """
    left = list(values)

    def printed(found: re.Match[str]) -> str:
        if found[2] == "%":
            return "%"
        if not left:
            return f"%!{found[2]}(MISSING)"
        value = left.pop(0)
        if found[2] == "v":
            return f"%{found[1]}s" % text_of(value)
        if found[2] in "sq" and not isinstance(value, float):
            return f"%{found[1]}s" % (json.dumps(value) if found[2] == "q" else text_of(value))
        if isinstance(value, str) or (found[2] in "dsq" and not isinstance(value, int)):
            kind = "string" if isinstance(value, str) else "float64"
            return f"%!{found[2]}({kind}={text_of(value)})"
        return f"%{found[1]}{found[2]}" % value if math.isfinite(value) else _special(value)

    return re.sub(r"%([-+ #0]*\d*(?:\.\d*)?)([a-zA-Z%])", printed, str(layout))


def _timestamp(value: str | float) -> str:
    """Return a Unix time as a date.

    >>> _timestamp(90.25)
    '1970-01-01 00:01:30.25 +0000 UTC'
    """
    number = float(value)
    if not math.isfinite(number):
        return _special(number)
    moment = datetime(1970, 1, 1, tzinfo=UTC) + timedelta(milliseconds=int(number * 1000))
    return f"{moment:%Y-%m-%d %H:%M:%S.%f}".rstrip("0").removesuffix(".") + " +0000 UTC"


def _duration(value: str | float) -> str:
    """Return seconds as Go prints a duration.

    >>> _duration(3600), _duration(90.5), _duration(-0.0025), _duration(0)
    ('1h0m0s', '1m30.5s', '-2.5ms', '0s')
    """
    sign, ns = "-" if float(value) < 0 else "", abs(int(float(value) * 1e9))
    for unit, size in (("ns", 1), ("µs", 10**3), ("ms", 10**6)):
        if 0 < ns < 1000 * size:
            return f"{sign}{ns / size:.9g}{unit}"
    minutes, ns = divmod(ns, 60 * 10**9)
    hours = f"{minutes // 60}h" if minutes >= 60 else ""
    return f"{sign}{hours}{f'{minutes % 60}m' if minutes else ''}{ns / 1e9:.11g}s"


def _strip_domain(address: str) -> str:
    found = re.fullmatch(r"(?![\d.]+(?::|$))([^.:]*)\.[^:]*(:\d+)?", address)
    return address if found is None else "".join(found.groups(""))


def _replace_all(regex: str, replacement: str, text: str) -> str:
    """Replace all matches; as in Go, an empty match right after another one does not count."""
    end = -1

    def replaced(found: re.Match[str]) -> str:
        nonlocal end
        before, end = end, found.end()
        return "" if before == end else expanded(found, replacement)

    return pattern(regex).sub(replaced, text)


def _print(*values: Any) -> str:
    """Join values, with a space between two that are no texts."""
    return "".join(
        ("" if isinstance(before, str) or isinstance(value, str) else " ") + text_of(value)
        for before, value in zip(("", *values), values, strict=False)
    )


def _first(samples: list[Sample]) -> Sample:
    if not samples:
        message = "first: the query has no result"
        raise ValueError(message)
    return samples[0]


COMPARISONS: Final[dict[str, Callable[..., bool]]] = {
    "eq": lambda one, *others: one in others,
    "ge": operator.ge,
    "gt": operator.gt,
    "le": operator.le,
    "lt": operator.lt,
    "ne": operator.ne,
}

FUNCTIONS: Final[dict[str, Callable[..., Any]]] = {
    **COMPARISONS,
    "args": lambda *values: {f"arg{number}": each for number, each in enumerate(values)},
    "externalURL": lambda: "",
    "first": _first,
    "graphLink": lambda text: f"/graph?g0.expr={quote_plus(text)}&g0.tab=0",
    "html": lambda text: html.escape(text).replace("&quot;", "&#34;").replace("&#x27;", "&#39;"),
    "humanize": _humanize,
    "humanize1024": _humanize1024,
    "humanizeDuration": _humanize_duration,
    "humanizePercentage": _humanize_percentage,
    "humanizeTimestamp": _timestamp,
    "index": lambda values, key: values.get(key, "") if isinstance(values, dict) else values[key],
    "label": lambda name, sample: sample.Labels.get(name, ""),
    "len": lambda value: len(value.encode() if isinstance(value, str) else value),
    "match": lambda regex, text: pattern(regex).search(text) is not None,
    "not": operator.not_,
    "parseDuration": seconds,
    "pathPrefix": lambda: "",
    "print": _print,
    "printf": _printf,
    "println": lambda *values: " ".join(map(text_of, values)) + "\n",
    "reReplaceAll": _replace_all,
    "safeHtml": str,
    "slice": lambda values, begin=0, end=None: values[begin:end],
    "sortByLabel": lambda name, found: sorted(found, key=lambda each: each.Labels.get(name, "")),
    "stripDomain": _strip_domain,
    "stripPort": lambda host: re.sub(r"^\[?([^\]]*)\]?:\d+$", r"\1", str(host)),
    "tableLink": lambda text: f"/graph?g0.expr={quote_plus(text)}&g0.tab=1",
    "title": lambda text: re.sub(r"\b\w", lambda first: first[0].upper(), str(text)),
    "toDuration": _duration,
    "toLower": lambda text: str(text).lower(),
    "toTime": _timestamp,
    "toUpper": lambda text: str(text).upper(),
    "urlQueryEscape": quote_plus,
    "urlquery": lambda *values: quote_plus(_print(*values)),
    "value": lambda sample: sample.Value,
}
