"""Regular expressions in the syntax of RE2, which Prometheus and Alertmanager use."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final, cast

_MOST_BYTES: Final = 2**28
r"""The most memory for a pattern. The default of 8 MB refuses ``\pL{1,999}``, which Go accepts."""

_ESCAPES: Final = re.compile(r"\\Q.*?(?:\\E|\Z)|\\.", re.DOTALL)
r"""An escape sequence, or the literal text from ``\Q`` to ``\E``."""

_REMEDIES: Final = {
    r"\(\?<?[=!].*": "RE2 has no lookaround, so use a second matcher, with !~ for a negative one",
    r"\\[1-9]|\(\?P=?": "RE2 has no backreferences, so list the alternatives",
    r"\\Z": r"write \z",
    r"\\[uUN]": "use the literal character",
}
"""Advice on the syntax that only Python has, by the part of the pattern that RE2 refuses."""


@lru_cache(maxsize=2**12)
def pattern(text: str, *, dotall: bool = False) -> re.Pattern[str]:
    """Return a compiled regular expression; with `dotall`, a dot also matches a line end.

    The result is RE2's, which has the methods of Python's patterns.

    Raises:
        ValueError: The text is not a regular expression of RE2.

    >>> bool(pattern("web|(?i)db[[:digit:]]").fullmatch("DB1"))
    True
    """
    import re2  # noqa: PLC0415  (the light installation lacks it)

    if r"\C" in _ESCAPES.findall(text):  # RE2 takes it for any byte, but Go refuses it
        raise ValueError(rf"{text!r} is not a valid regular expression: write a dot for \C")
    options = re2.Options()
    options.dot_nl = dotall
    options.max_mem = _MOST_BYTES
    options.log_errors = False  # it would write to the process's stderr
    try:
        return cast("re.Pattern[str]", re2.compile(text, options))
    except re2.error as error:
        reason = error.args[0].decode(errors="replace")
    part = reason.partition(": ")[2]
    remedies = [remedy for form, remedy in _REMEDIES.items() if re.fullmatch(form, part)]
    raise ValueError(
        "; ".join([f"{text!r} is not a valid regular expression: {reason}", *remedies])
    )


def expanded(found: re.Match[str], replacement: str) -> str:
    """Return a text with the groups of a match, such as ``$1``; unknown groups are empty."""
    groups: dict[int | str, str] = dict(enumerate((found[0], *found.groups(""))))
    groups.update(found.groupdict(""))

    def group(reference: re.Match[str]) -> str:
        name = reference[1].strip("{}")
        return "$" if name == "$" else groups.get(int(name) if name.isdecimal() else name, "")

    return re.sub(r"\$(\$|\w+|\{\w+\})", group, replacement)
