"""The functions of templates."""

from __future__ import annotations

import html
import math
import operator
import re
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from ipaddress import ip_address
from typing import Any, Final
from urllib.parse import quote_plus

from foundation_lab.alerting.templates.printing import QuerySample, printf, text_of, type_of
from foundation_lab.telemetry.promql.notation import STRICT_DURATION, seconds
from foundation_lab.telemetry.promql.regex import expanded, pattern


def _digits(value: float) -> str:
    return printf("%.4g", value)


def _number(value: str | float) -> float:
    """Return a number, or the number in a text."""
    if isinstance(value, bool) or (isinstance(value, str) and value != value.strip()):
        raise ValueError(f"{value!r} is not a number")
    return float(value)


def _humanize(value: str | float) -> str:
    """Return a number with a prefix of the SI.

    >>> _humanize(1234567), _humanize(0.0012), _humanize(0)
    ('1.235M', '1.2m', '0')
    """
    return _scaled(_number(value), 1000, "kMGTPEZY", small=True)


def _humanize1024(value: str | float) -> str:
    """Return a number with a binary prefix.

    >>> _humanize1024(2048)
    '2ki'
    """
    number = _number(value)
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
    return f"{_digits(_number(value) * 100)}%"


def _humanize_duration(value: str | float) -> str:
    """Return seconds in larger or smaller units.

    >>> _humanize_duration(93784), _humanize_duration(90), _humanize_duration(0.25)
    ('1d 2h 3m 4s', '1m 30s', '250ms')
    """
    number = _number(value)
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


def _timestamp(value: str | float) -> str:
    """Return a Unix time as a date.

    >>> _timestamp(90.25)
    '1970-01-01 00:01:30.25 +0000 UTC'
    """
    number = _number(value)
    if not math.isfinite(number):
        return text_of(number)
    moment = datetime(1970, 1, 1, tzinfo=UTC) + timedelta(milliseconds=int(number * 1000))
    return f"{moment:%Y-%m-%d %H:%M:%S.%f}".rstrip("0").removesuffix(".") + " +0000 UTC"


def _duration(value: str | float) -> str:
    """Return seconds as Go prints a duration.

    >>> _duration(3600), _duration(90.5), _duration(-0.0025), _duration(0)
    ('1h0m0s', '1m30.5s', '-2.5ms', '0s')
    """
    sign, ns = "-" if _number(value) < 0 else "", abs(int(_number(value) * 1e9))
    for unit, size in (("ns", 1), ("µs", 10**3), ("ms", 10**6)):
        if 0 < ns < 1000 * size:
            return f"{sign}{ns / size:.9g}{unit}"
    minutes, ns = divmod(ns, 60 * 10**9)
    hours = f"{minutes // 60}h" if minutes >= 60 else ""
    return f"{sign}{hours}{f'{minutes % 60}m' if minutes else ''}{ns / 1e9:.11g}s"


def _parsed_duration(text: str) -> float:
    if not text or not STRICT_DURATION.fullmatch(text):
        raise ValueError(f"{text!r} is not a duration such as 1h30m")
    return seconds(text)


def _host_and_port(address: str) -> tuple[str, str]:
    """Return the parts of ``host:port`` or ``[host]:port``; any other text is all host."""
    found = re.fullmatch(r"(?:\[([^][]*)\]|([^][:]*)):([^][:]*)", address)
    return (address, "") if found is None else (found[1] or found[2] or "", found[3])


def _strip_domain(address: str) -> str:
    host, port = _host_and_port(address)
    with suppress(ValueError):
        ip_address(host)
        return address
    name = host.partition(".")[0]
    return f"{name}:{port}" if port else name


def _each_letter(change: Callable[[str], str], text: str) -> str:
    """Change the case of each letter alone, as Go does: ``ß`` does not become ``SS``."""
    changed = ((each, change(each)) for each in text)
    return "".join(new if len(new) == 1 else old for old, new in changed)


def _title(text: str) -> str:
    """Return a text with capitals after spaces and after the punctuation of ASCII."""
    first = r"(?:^|(?<=[\s\x00-/:-@[-^`{-\x7f]))\w"
    return re.sub(first, lambda found: _each_letter(str.title, found[0]), text)


def _replace_all(regex: str, replacement: str, text: str) -> str:
    """Replace all matches; as in Go, an empty match right after another one does not count."""
    end = -1

    def replaced(found: re.Match[str]) -> str:
        nonlocal end
        before, end = end, found.end()
        return "" if before == end else expanded(found, replacement)

    return pattern(regex).sub(replaced, text)


def _print(*values: Any) -> str:
    """Join values, with a space between two that are not texts."""
    return "".join(
        ("" if isinstance(before, str) or isinstance(value, str) else " ") + text_of(value)
        for before, value in zip(("", *values), values, strict=False)
    )


def _first(samples: list[QuerySample]) -> QuerySample:
    if not samples:
        raise ValueError("first: the query has no result")
    return samples[0]


def _index(values: Any, *keys: str | int) -> Any:
    for key in keys:
        if isinstance(values, dict) and isinstance(key, str):
            values = values.get(key, "")
        elif isinstance(values, str | list) and isinstance(key, int) and key >= 0:
            values = (values.encode() if isinstance(values, str) else values)[key]
        else:
            raise LookupError(f"index: {text_of(values)!r} has no entry {key!r}")
    return values


def _slice(values: str | list[Any], begin: int = 0, end: int | None = None) -> str | list[Any]:
    """Return a part of a list, or of the bytes of a text."""
    whole = values.encode() if isinstance(values, str) else values
    end = len(whole) if end is None else end
    if not 0 <= begin <= end <= len(whole):
        raise IndexError(f"slice: {text_of(values)!r} has no part from {begin} to {end}")
    part = whole[begin:end]
    return part.decode(errors="replace") if isinstance(part, bytes) else part


def _html(*values: Any) -> str:
    return html.escape(_print(*values)).replace("&quot;", "&#34;").replace("&#x27;", "&#39;")


def _of_texts(function: Callable[..., Any], count: int | None = None) -> Callable[..., Any]:
    """Return a function that refuses anything but texts, in all or the first `count` arguments."""

    def checked(*values: Any) -> Any:
        for each in values[:count]:
            if not isinstance(each, str):
                raise TypeError(f"expected a text, not the {type_of(each)} {text_of(each)}")
        return function(*values)

    return checked


def _of_one_type(compare: Callable[..., bool]) -> Callable[..., bool]:
    def checked(*values: Any) -> bool:
        types = sorted(set(map(type_of, values)))
        if len(types) > 1:
            raise TypeError(f"a {' cannot be compared with a '.join(types)}")
        return compare(*values)

    return checked


COMPARISONS: Final[dict[str, Callable[..., bool]]] = {
    "eq": _of_one_type(lambda one, *others: any(one == other for other in others)),
    **{name: _of_one_type(getattr(operator, name)) for name in ("ge", "gt", "le", "lt", "ne")},
}

FUNCTIONS: Final[dict[str, Callable[..., Any]]] = {
    **COMPARISONS,
    "args": lambda *values: {f"arg{number}": each for number, each in enumerate(values)},
    "externalURL": lambda: "",
    "first": _first,
    "graphLink": lambda text: f"/graph?g0.expr={quote_plus(text)}&g0.tab=0",
    "html": _html,
    "humanize": _humanize,
    "humanize1024": _humanize1024,
    "humanizeDuration": _humanize_duration,
    "humanizePercentage": _humanize_percentage,
    "humanizeTimestamp": _timestamp,
    "index": _index,
    "label": lambda name, sample: sample.Labels.get(name, ""),
    "len": lambda value: len(value.encode() if isinstance(value, str) else value),
    "match": lambda regex, text: pattern(regex).search(text) is not None,
    "not": operator.not_,
    "parseDuration": _of_texts(_parsed_duration),
    "pathPrefix": lambda: "",
    "print": _print,
    "printf": _of_texts(printf, 1),
    "println": lambda *values: " ".join(map(text_of, values)) + "\n",
    "reReplaceAll": _replace_all,
    "safeHtml": _of_texts(str),
    "slice": _slice,
    "sortByLabel": lambda name, found: sorted(found, key=lambda each: each.Labels.get(name, "")),
    "stripDomain": _of_texts(_strip_domain),
    "stripPort": _of_texts(lambda address: _host_and_port(address)[0]),
    "tableLink": lambda text: f"/graph?g0.expr={quote_plus(text)}&g0.tab=1",
    "title": _of_texts(_title),
    "toDuration": _duration,
    "toLower": _of_texts(partial(_each_letter, str.lower)),
    "toTime": _timestamp,
    "toUpper": _of_texts(partial(_each_letter, str.upper)),
    "urlQueryEscape": quote_plus,
    "urlquery": lambda *values: quote_plus(_print(*values)),
    "value": lambda sample: sample.Value,
}
