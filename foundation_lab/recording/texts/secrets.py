"""Remove query strings, passwords and tokens from URLs, and from texts that quote URLs or lines.

Reports and manifests are made for sharing. `Contents` therefore passes all names, errors and notes
through this module, and readers need not. A secret is recognised by its place or its form; one
that is an ordinary segment of a path, as in ``/reset/4f9a``, is not.
"""

from __future__ import annotations

import re
import sys
from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING, Final

from foundation_lab.telemetry.masking import KNOWN_KEY, PASSWORD_OF_URL, PRIVATE_NAME, USER_OF_URL

if TYPE_CHECKING:
    import polars as pl

_NAME: Final = r"[[:word:]%.\[\]$:+~-]"
"""A character in the name of a parameter."""
_REST: Final = r"""(?:[^\s"']|'[^\s"'):,])*"""
"""The rest of a URL. An apostrophe belongs to it, unless it closes a quotation."""
_PRIVATE: Final = f"(?i-u:{PRIVATE_NAME})"
_HIDDEN: Final = "${1}***"

_PASSWORDS: Final = {
    # User and password of a URL.
    rf"""(://)(?:{USER_OF_URL}:{PASSWORD_OF_URL}@)?(?:[^\s/?"]*@)+""": "${1}",
    rf"(://){USER_OF_URL}:{PASSWORD_OF_URL}@": "${1}",
    rf"""(://{USER_OF_URL}:)[0-9]*[A-Za-z][^\s/"']*(["']?)$""": "${1}***${2}",  # cut before "@"
    r"""[^\s"'=:]+:[^\s"']+@((?:tcp|unix)\()""": "${1}",  # Go's driver of MySQL has no scheme
}
_QUERY_STRINGS: Final = {
    # Placeholders of SQL and routes such as "/{id?}" and "/(?P<id>.*)" are kept.
    rf"([^\s(])[?#]&?{_NAME}+(?:&{_NAME}+)*={_REST}": "${1}",
}
_RARER: Final = {
    # Query strings without values, escaped, or with a session.
    rf"(/[[:word:]%.~@:+-]*)\?[[:word:]%]{_REST}": "${1}",
    rf"(?i-u:%3F)[[:word:].-]+(?:=|(?i-u:%3D)){_REST}": "",
    rf"(?i-u:;jsessionid=){_REST}": "",
    # W3C logs have the query string in a field of its own, after the path.
    rf"(/\S*\s)(?:{_NAME}+=[^\s&]*&|(?:key|sig|code|auth)=){_REST}": _HIDDEN,
    # Named values in logfmt, JSON and headers.
    rf"""({_PRIVATE}(?:=|\\?["'] ?: ?)\\?")[^"]+""": _HIDDEN,
    rf"""({_PRIVATE}(?:=|' ?: ?)')[^']+""": _HIDDEN,
    rf"""({_PRIVATE}=)(?:[^\s"'\\?$]|\$[^0-9]){_REST}""": _HIDDEN,
    r"((?i-u:authorization: ?[a-z]+|bearer) )[[:word:].~+/=-]{12,}": _HIDDEN,
    r"""((?i-u:password): )[^\s"']+""": _HIDDEN,
    r"((?i-u:password|identified by) ')[^']+": _HIDDEN,  # in SQL
    # Tokens with a known form: keys, JSON Web Tokens, and the paths of Telegram, Slack and Discord.
    rf"(^|[^[:word:]]|%[0-9A-Fa-f]{{2}})(?:{KNOWN_KEY})": _HIDDEN,
    r"eyJ[[:word:]-]{8,}\.[[:word:].-]*": "***",
    r"(/bot)[0-9]+:[[:word:]-]+": _HIDDEN,
    r"(/services/T[A-Z0-9]+/B[A-Z0-9]+/|/api/webhooks/[0-9]{17,}/)[[:word:]-]+": _HIDDEN,
}

_STAGES: Final = (_PASSWORDS, _QUERY_STRINGS, _RARER)
"""Patterns and their replacements, in the order in which they are applied. One search shows whether
a stage is needed; most texts need only the second."""

_ANY: Final = "|".join(pattern for stage in _STAGES for pattern in stage)

_SHORT: Final = 200
"""Up to this many characters, `re` has finished before polars has started a query."""


def without_secrets(text: str) -> str:
    """Return a text without the query strings and passwords of its URLs, and without tokens.

    >>> without_secrets("GET https://ann:s3cret@shop.test/pay?key=4711 failed")
    'GET https://shop.test/pay failed'
    >>> without_secrets('user=ann password="s3cret" status=200')
    'user=ann password="***" status=200'
    """
    text = text.encode(errors="backslashreplace").decode()  # a path may have lone surrogates
    # polars is missing in the light installation, and a test may not have loaded it.
    if len(text) <= _SHORT or sys.modules.get("polars") is None:
        return _with_module_re(text)
    polars = import_module("polars")  # waits if another thread is still importing it
    return str(column_without_secrets(polars.Series([text], dtype=polars.String)).item())


def has_secrets(text: str) -> bool:
    """Return whether `without_secrets` would change a short text. This never uses polars."""
    return _with_module_re(text) != text


def may_have_secrets(texts: pl.Series) -> pl.Series:
    """Return, for each text, whether any of the patterns occurs in it."""
    return texts.str.contains(_ANY)


def column_without_secrets(texts: pl.Series) -> pl.Series:
    """Return a column of texts, each as `without_secrets` returns it."""
    import polars as pl  # noqa: PLC0415  (heavy; the caller has imported it)

    if texts.dtype != pl.String or texts.is_empty():
        return texts
    is_constant = len(texts) > 1 and texts.eq_missing(texts[0]).all()  # as most logs' service is
    searched = texts.head(1) if is_constant else texts
    is_affected = may_have_secrets(searched)
    if not is_affected.any():
        return texts
    affected = searched.filter(is_affected).unique(maintain_order=True)
    cleaned = affected
    for stage in _STAGES:
        if cleaned.str.contains("|".join(stage)).any():
            for pattern, replacement in stage.items():
                cleaned = cleaned.str.replace_all(pattern, replacement)
    return cleaned if len(affected) == len(texts) else texts.replace(affected, cleaned)


def _with_module_re(text: str) -> str:
    """Apply the patterns without polars, whose search is much faster on long texts."""
    for pattern, replacement in _translated():
        text = pattern.sub(replacement, text)
    return text


@cache
def _translated() -> list[tuple[re.Pattern[str], str]]:
    """Return all patterns and their replacements in the syntax of `re`."""
    pairs = []
    for stage in _STAGES:
        for pattern, replacement in stage.items():
            translated = pattern.replace("[:word:]", "0-9A-Za-z_").replace("(?i-u:", "(?ai:")
            groups = re.sub(r"\$\{(\d)\}", r"\\g<\1>", replacement)
            pairs.append((re.compile(re.sub(r"\$$", r"\\Z", translated)), groups))
    return pairs
