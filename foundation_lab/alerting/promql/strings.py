"""String literals of Go, which PromQL and the templates of alerts use."""

from __future__ import annotations

import re
from typing import Final

_ESCAPE = re.compile(r"\\([0-3][0-7]{2}|x[0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U00[0-9a-fA-F]{6}|.)")
_CHARACTERS: Final = dict(zip("abfnrtv\\", "\a\b\f\n\r\t\v\\", strict=True))


def unquoted(literal: str) -> str:
    """Return the value of a string in quotes or backticks.

    Raises:
        ValueError: An escape is unknown, or the escapes give no valid UTF-8.
    """
    quote, body = literal[0], literal[1:-1]
    if quote == "`":
        return body
    parts = enumerate(_ESCAPE.split(body))
    try:
        return b"".join(_escaped(p, quote) if n % 2 else p.encode() for n, p in parts).decode()
    except UnicodeError:
        message = (
            f"the escapes in {literal!r} are not valid UTF-8. Use the literal characters instead."
        )
        raise ValueError(message) from None


def _escaped(escape: str, quote: str) -> bytes:
    """Return the bytes of an escape, given without its backslash."""
    if escape == quote or escape in _CHARACTERS:
        return _CHARACTERS.get(escape, quote).encode()
    if len(escape) == 1:
        message = f"unknown escape sequence {escape!r}. Double the backslash, or use backticks."
        raise ValueError(message)
    if escape[0] in "uU":
        return int(escape[1:], 16).to_bytes(4).decode("utf-32-be").encode()
    return bytes([int(escape[1:], 16) if escape[0] == "x" else int(escape, 8)])
