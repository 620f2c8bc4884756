"""Which further fields of spans, log lines and rows an import keeps as attributes.

Recordings and reports are made for sharing. Fields with the addresses of clients, with cookies or
with credentials are therefore left out, unless the user names them. They are recognised by their
names; a column of a log or a table is also recognised by values that are addresses. The values of
all other fields pass through `secrets`.
"""

from __future__ import annotations

import re
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

import msgspec
import polars as pl

from foundation_lab.recording.texts.secrets import (
    column_without_secrets,
    may_have_secrets,
    without_secrets,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

MAX_FIELDS: Final = 40
"""Of a log or a table, only so many columns are kept, besides those that the user names."""

_LISTED: Final = 20
"""The largest number of fields that a note names."""

_SEARCHED: Final = 200
"""The number of values, evenly spread, that show whether a column holds addresses."""

# The patterns match names in lower case, with a space between their words.
_CREDENTIAL: Final = re.compile(
    r"cookie|passw(or)?d|secret|credential|authori[sz]ation|(api|access|private|license) ?key"
    r"|\b(pwd|pass|passphrase|jwt|bearer|csrf\w*|xsrf\w*|otp|cvv|ssn|iban|(credit )?card number)\b"
    r"|(?<!first )(?<!per )token$|\b(auth|signature|sig|sid|session( key)?)$|sess(ion)? ?id$"
    r"|\b(remote user|auth user|cs username|connection string|dsn)$"
)
_ADDRESS: Final = re.compile(
    r"\b(client|remote|peer|source|src|real|user|caller)?ip(v[46])?s?( ?addr(ess)?)?$"
    r"|\b(client|remote|peer|source|src|sock|socket) ?addr(ess)?$|^addr(ess)?$"
    r"|\b(remote|client) ?host$|forwarded( ?for)?$|\bxff$|e ?mail|\bphone|\bstreet\b"
    r"|\b(billing|shipping|postal|home|mac) address"
)
_OF_SERVER: Final = re.compile(
    r"upstream|backend|server|target|destination|\b(pod|node|instance|local|dst|s)\b"
    r"|(?<!remote )(?<!client )\bhost\b"
)
"""The address of a server says which replica served a request, and is not personal."""

_CONVERSATIONS: Final = ("session.id", "langfuse.session.id")
"""These keys of tracing conventions name a conversation, and give no access to it."""

_ADDRESS_VALUE: Final = (
    r"^(?:(?:\d{1,3}\.){3}\d{1,3}(?::\d+)?"  # IPv4
    r"|\[?(?:[[:xdigit:]:]*::[[:xdigit:]:.]*|(?:[[:xdigit:]]{1,4}:){7}[[:xdigit:]]{1,4})(?:\]:\d+)?"
    r"|[^\s@/]+@[^\s@/]+\.[A-Za-z]{2,})(?:,|$)"  # e-mail
)


@lru_cache(maxsize=10_000)
def is_private(key: str) -> bool:
    """Return whether a field's name says that it holds a client's address, cookies or credentials.

    >>> [is_private(key) for key in ("client.address", "http_cookie", "X-Api-Key", "accessToken")]
    [True, True, True, True]
    >>> [is_private(key) for key in ("server.address", "k8s.pod.ip", "gen_ai.usage.input_tokens")]
    [False, False, False]
    """
    words = _words(key)
    if _CREDENTIAL.search(words):
        return key not in _CONVERSATIONS
    return bool(_ADDRESS.search(words)) and not _OF_SERVER.search(words)


class AttributeFilter:
    """Selects the attributes of one import, and remembers what it kept and left out.

    Args:
        keep: Names of fields that are kept, even if they are private; ``*`` matches any text.
        drop: Names of fields that are left out, unless `keep` matches them, too.
    """

    def __init__(self, keep: Iterable[str] = (), drop: Iterable[str] = ()) -> None:
        self._keep, self._drop = tuple(keep), tuple(drop)
        self._verdicts: dict[str, str] = {}

    def wants(self, key: str) -> bool:
        """Return whether a field is kept, as far as its name decides."""
        if key not in self._verdicts:
            self._verdicts[key] = self._verdict(key)
        return self._verdicts[key] == "kept"

    def of_mapping(self, attributes: Mapping[str, Any]) -> dict[str, Any]:
        """Return the attributes that are kept; pass their JSON to `json_without_secrets`."""
        return {key: value for key, value in attributes.items() if self.wants(key)}

    def of_columns(self, fields: pl.DataFrame) -> pl.Series | None:
        """Return the column `attributes` for rows with these further fields, if any is kept."""
        kept: list[pl.Series] = []
        for column in fields.iter_columns():
            if column.null_count() == len(column) or not self.wants(column.name):
                continue
            is_named = _matches(column.name, self._keep)
            if not is_named and _holds_addresses(column):
                self._verdicts[column.name] = "private"
            elif not is_named and len(kept) >= MAX_FIELDS:
                self._verdicts[column.name] = "surplus"
            else:
                kept.append(column_without_secrets(column))
        if not kept:
            return None
        return pl.DataFrame(kept).to_struct("attributes").struct.json_encode()

    @property
    def notes(self) -> list[str]:
        """What was kept and what was left out, for the user."""
        headings = {
            "kept": "attributes kept",
            "private": "left out as addresses, cookies or credentials (keep_fields keeps them)",
            "dropped": "left out by drop_fields",
            "surplus": f"left out after {MAX_FIELDS} fields (keep_fields keeps them)",
        }
        notes = []
        for verdict, heading in headings.items():
            if keys := [key for key, own in self._verdicts.items() if own == verdict]:
                more = f" and {len(keys) - _LISTED:,} more" if len(keys) > _LISTED else ""
                notes.append(without_secrets(f"{heading}: {', '.join(keys[:_LISTED])}{more}"))
        for argument, patterns in (("keep_fields", self._keep), ("drop_fields", self._drop)):
            notes += [
                f"{argument}: no further field is named {pattern!r}"
                for pattern in patterns
                if not any(_matches(key, [pattern]) for key in self._verdicts)
            ]
        return notes

    def _verdict(self, key: str) -> str:
        if _matches(key, self._keep):
            return "kept"
        if _matches(key, self._drop):
            return "dropped"
        return "private" if is_private(key) else "kept"


def json_without_secrets(texts: pl.Series) -> pl.Series:
    """Return JSON objects whose texts, at any depth, have passed through `secrets`.

    >>> json_without_secrets(pl.Series(['{"url":"/pay?key=4711","size":2}', None])).to_list()
    ['{"url":"/pay","size":2}', None]
    """
    affected = texts.filter(may_have_secrets(texts)).unique()
    if affected.is_empty():
        return texts
    # Each text is cleaned by itself, since a pattern could otherwise remove a quotation mark.
    objects = [msgspec.json.decode(text) for text in affected]
    values = pl.Series(
        list({text for each in objects for text in _texts_in(each)}), dtype=pl.String
    )
    cleaned = dict(zip(values, column_without_secrets(values), strict=True))
    encoded = [msgspec.json.encode(_replaced(each, cleaned)).decode() for each in objects]
    return texts.replace(affected, pl.Series(encoded, dtype=pl.String))


# -- Private ---------------------------------------------------------------------------------------


def _words(key: str) -> str:
    """Return a name such as ``http.clientIP`` as ``http client ip``."""
    separated = re.sub(r"(?<=[a-z0-9])(?=[A-Z])", " ", key)
    return " ".join(re.findall(r"[a-z0-9]+", separated.lower()))


def _matches(key: str, patterns: Iterable[str]) -> bool:
    return any(key == each or fnmatchcase(key.lower(), each.lower()) for each in patterns)


def _holds_addresses(column: pl.Series) -> bool:
    """Return whether a column has IP or e-mail addresses that are not those of servers."""
    words = _words(column.name)
    if column.dtype != pl.String or _OF_SERVER.search(words) or "version" in words:
        return False  # a version such as 1.2.0.4 looks like an address
    values = column.drop_nulls()
    searched = values.gather_every(len(values) // _SEARCHED + 1)
    return searched.str.contains(_ADDRESS_VALUE).any()


def _texts_in(value: object) -> Iterable[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, (dict, list)):
        for each in value.values() if isinstance(value, dict) else value:
            yield from _texts_in(each)


def _replaced(value: object, texts: Mapping[str, str]) -> object:
    if isinstance(value, dict):
        return {key: _replaced(each, texts) for key, each in value.items()}
    if isinstance(value, list):
        return [_replaced(each, texts) for each in value]
    return texts[value] if isinstance(value, str) else value
