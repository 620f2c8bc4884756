"""Recognise fields with the addresses of clients, cookies or credentials by their names."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final

# The patterns match names in lower case, with a space between their words.
_CREDENTIAL: Final = re.compile(
    r"cookie|passw(or)?d|secret|credential|authori[sz]ation|(api|access|private|license) ?key"
    r"|\b(pwd?|pass|passphrase|jwt|bearer|csrf\w*|xsrf\w*|otp|cvv|ssn|iban|(credit )?card number)\b"
    r"|(?<!first )(?<!per )token$|\b(auth|signature|sig|sid|session( key)?)$|sess(ion)? ?id$"
    r"|\b(auth|token) (header|code|value|key|hash)$"
    r"|\b(remote user|auth user|cs username|connection string|dsn)$"
    r"|\b(ur[il] query|query ?(string|params|parameters))\b|^args$"
    r"|\b(req|request) (query|params|body)\b"
    # A program's arguments and environment may hold secrets that no pattern finds.
    r"|\b((command|process|parent) args|command ?line|cmd ?line|argv|java command)$"
    r"|\benv(ironment)? var(iable)?s?\b"
)
_ADDRESS: Final = re.compile(
    r"\b(client|remote|peer|source|src|real|user|caller)?ip(v[46])?s?( ?addr(ess)?)?$"
    r"|\b(client|remote|peer|source|src|sock|socket|external) ?addr(ess)?$|^addr(ess)?$"
    r"|\b(remote|client) ?host$|forwarded( ?for)?$|\bxff$|e ?mail|\bphone|\bstreet\b"
    r"|\b(billing|shipping|postal|home|mac) address"
)
OF_SERVER: Final = re.compile(
    r"upstream|backend|server|target|destination|\b(pod|node|instance|local|dst|s)\b"
    r"|(?<!remote )(?<!client )\bhost\b"
)
"""The address of a server says which replica served a request, and is not personal."""

_CONVERSATIONS: Final = ("session.id", "langfuse.session.id")
"""These keys of tracing conventions name a conversation, and give no access to it."""


@lru_cache(maxsize=10_000)
def is_private(key: str) -> bool:
    """Return whether a field's name says that it holds a client's address, cookies or credentials.

    >>> [is_private(key) for key in ("client.address", "http_cookie", "X-Api-Key", "accessToken")]
    [True, True, True, True]
    >>> [is_private(key) for key in ("server.address", "k8s.pod.ip", "gen_ai.usage.input_tokens")]
    [False, False, False]
    """
    words = words_of(key)
    if _CREDENTIAL.search(words):
        return key not in _CONVERSATIONS
    return bool(_ADDRESS.search(words)) and not OF_SERVER.search(words)


def is_credential(key: str) -> bool:
    """Return whether a field's name says that it holds cookies or credentials."""
    return bool(_CREDENTIAL.search(words_of(key)))


def words_of(key: str) -> str:
    """Return a name such as ``http.clientIP`` as ``http client ip``."""
    separated = re.sub(r"(?<=[a-z0-9])(?=[A-Z])", " ", key)
    return " ".join(re.findall(r"[a-z0-9]+", separated.lower()))
