"""Show the user a line split into its fields, and the format with which to correct a reading.

These texts reach reports, which are made for sharing. So they show the values of the fields that
describe a call, and numbers that may be its duration, but no other values.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Container, Iterable, Mapping
from http import HTTPStatus
from itertools import count
from typing import Final

import polars as pl

from foundation_lab._shell_hints.shell import quoted
from foundation_lab.formats.logs.layouts.compiling import ANY_PREFIX, START_OF_WORD, LineFormat
from foundation_lab.formats.logs.layouts.variables import NUMBER
from foundation_lab.recording.texts.field_names import is_private
from foundation_lab.recording.texts.headers import ANY_TIME
from foundation_lab.recording.texts.redaction import shown_error, shown_operation
from foundation_lab.recording.texts.secrets import without_secrets

_METHOD: Final = r"\b(?:GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)\b"
NAMES_REQUEST: Final = rf"{_METHOD}(?:.{{1,3}}/|\W)|HTTP/[0-9]"
_UNIT: Final = r" ?[nuµm]?s\b"
HAS_DURATION: Final = f"[ =(]{NUMBER}{_UNIT}"

STATUSES: Final = frozenset(
    f"{code:03}"
    for codes in (HTTPStatus, (0, 444), range(494, 500), range(520, 531))
    for code in codes
)
"""The registered statuses of HTTP, those of nginx, and those of Cloudflare."""

GIVE_FORMAT: Final = (
    "set format to the server's log format or configuration, as in --set format=nginx.conf:main"
)

_TIME: Final = ANY_TIME.replace("(?-u:", "(?:") + r"|\b1[0-9]{9}(?:\.[0-9]+|[0-9]{3,9})?\b"
_TOKEN: Final = re.compile(
    rf'(?P<key>[A-Za-z_@][\w.-]*=|"[\w.@-]+" ?:)|(?P<time>{_TIME})'
    rf"|(?P<request>{_METHOD} \S+ HTTP/[0-9.]+)|(?P<method>{_METHOD})"
    r'|(?<![\w"/])(?P<path>/[^\s"|,;]*)|(?<=")(?P<url>/[^\s"]*)'
    rf'|(?<![^\s=:,|;]")(?<=")(?!{_METHOD})(?P<text>[^\s"][^"]* [^"]*)(?=")'
    rf"|(?P<duration>{NUMBER}{_UNIT})|(?P<number>{NUMBER}(?![^\s\"\[\]|,;()/*}}]))"
    r'|(?P<word>[^\s"\[\]|,;(){}*/][^\s"\[\]|,;(){}]*)'
)
_NO_DURATION: Final = re.compile(
    r"(?i)byte|size|length|status|code|port|id$|user|connection|response$|level|line|version|count"
)
"""The keys of other numbers."""

_LONGEST_LINE: Final = 2000
"""The characters of a line that are examined, which bounds the time that the patterns can take."""

_LONGEST_VALUE: Final = 60
"""The characters of a value that a message shows."""


def show_fields(fields: Mapping[str, str | None], public: Container[str]) -> str:
    """Return the fields of a line as text, with the values of `public` ones and of decimals.

    >>> show_fields({"user": "ann", "status": "200", "upstream": "0.25"}, ["status"])
    'user=... | status=200 | upstream=0.25'
    """
    shown = []
    for name, value in fields.items():
        text = without_secrets(value or "")
        is_measurement = re.fullmatch(r"[0-9]+\.[0-9]+|-?", text) and not is_private(name)
        if name not in public and not is_measurement:
            text = "..."
        elif not re.fullmatch(f"{_TIME}|{NUMBER}", text):
            text = shown_operation(text)
        shown.append(f"{name}={text[:_LONGEST_VALUE]}")
    return " | ".join(shown)


def propose_format(line: str) -> str:
    """Return what the fields of a line seem to be, and a pattern that the user can complete.

    >>> print(propose_format("ann GET /cart -> 200 0.25"))  # doctest: +NORMALIZE_WHITESPACE
    A line seems to have method=GET | path=/cart | status=200 | number_1=0.25; to parse it this way,
    add --set "format={method} {path} {} {status} {number_1}", and rename any duration field to
    {duration_ms}, {duration_us} or {duration_s}
    """
    # `without_secrets` would take the fields after a query string for a part of it.
    line = without_secrets(re.sub(r'(?<=\S)\?[^\s"|]*', "", line[:_LONGEST_LINE]))
    fields, pattern = _sketch(line)
    if not fields:
        return (
            f"The line begins with {line[:80]!r}. Describe it with a pattern, as in --set "
            '"format={time} {method} {path} {status} in {duration}ms"'
        )
    pattern = pattern.replace("***", "{}")  # the log has the secret in this place
    option = "--set " + quoted("format=" + pattern.replace("\t", " ").replace("'", "..."))
    if "duration" not in fields:
        option += ", and rename any duration field to {duration_ms}, {duration_us} or {duration_s}"
    return f"A line seems to have {show_fields(fields, fields)}; to parse it this way, add {option}"


def has_time(line: str) -> bool:
    """Return whether a time occurs in a line."""
    return re.search(_TIME, line[:_LONGEST_LINE]) is not None


def find_possible_durations(lines: pl.Series) -> list[str]:
    """Return the keys in some lines of JSON or logfmt whose values may be durations."""
    pairs = re.findall(rf'([A-Za-z_][\w.-]*)"? ?[=:] ?"?({NUMBER})(?![\w.:/-])', "\n".join(lines))
    values = defaultdict(set)
    for key, number in pairs:
        if not has_time(number) and not _NO_DURATION.search(key):
            values[key].add(number)
    # Measurements have decimals, or differ from line to line.
    return [
        key
        for key, own in values.items()
        if any("." in each for each in own) or 2 * len(own) > max(len(lines), 2)
    ]


def begins_alike(formats: Iterable[LineFormat], lines: pl.Series) -> bool:
    """Return whether a line has the first key of a format of JSON objects, with a fitting value."""
    beginnings = ("".join(step for _, step in form.steps[:2]) for form in formats)
    return any(lines.str.contains(f"^{each}").any() for each in beginnings if each[:2] == r"\{")


def explain_misfit(formats: Iterable[LineFormat], line: str) -> str:
    """Return up to where a line fits the nearest of some formats."""
    line = line[:_LONGEST_LINE]
    _, text = max((_follow(form, line) for form in formats), key=lambda each: each[0])
    return text


def _follow(form: LineFormat, line: str) -> tuple[int, str]:
    """Return how many fields of a line fit a format, and what the two have next."""
    if not form.steps:
        return 0, propose_format(line)
    pattern = START_OF_WORD if form.is_searched else ANY_PREFIX
    fields, rest, expected = {}, line, "the end of the line"
    for label, step in form.steps:
        pattern += step
        (found,) = pl.Series([line]).str.extract_groups(f"{pattern}(?<_rest>.*)")
        if found["_rest"] is None:
            expected = label or "another field"
            break
        rest, fields = found.pop("_rest"), found
    fitting = show_fields(fields, form.dialect.headings())
    beginning = f"After matching {fitting}, the" if fitting else "The"
    shown = shown_error(without_secrets(rest))[:_LONGEST_VALUE]
    return len(fields), f"{beginning} format expects {expected}, but the line has {shown!r}"


def _sketch(line: str) -> tuple[dict[str, str], str]:
    """Return the fields that their forms show, and a pattern from the first to the last of them."""
    fields: dict[str, str] = {}
    numbers = count(1)
    request = re.search(NAMES_REQUEST, line)
    tokens = list(_TOKEN.finditer(line))
    statuses = [each for each in tokens if each.lastgroup == "number" and each[0] in STATUSES]
    later = [each for each in statuses if request and each.start() > request.start()]
    status = next(iter(later or statuses), None)
    pattern, end, key = "", 0, ""
    for token in tokens:
        name = "status" if token is status else str(token.lastgroup).replace("url", "path")
        pattern += line[end : token.start()]
        end = token.end()
        if name == "key":
            pattern, key = pattern + token[0], token[0]
            continue
        if name == "number" and not is_private(key) and not _NO_DURATION.search(key.strip('"=: ')):
            name = f"number_{next(numbers)}"
        is_named = name not in {"number", "word", "text", *fields}
        if is_named:
            fields[name] = token[0]
        pattern, key = pattern + (f"{{{name}}}" if is_named else "{}"), ""
        if is_named and name == "duration" and not request:  # else it would match any number
            pattern += re.sub(NUMBER, "", token[0])
    named = re.search(rf'["\[]?{{\w+}}(?:.*{{\w+}})?(?:["\]]|{_UNIT})?', pattern + line[end:])
    return fields, named[0] if named else ""
