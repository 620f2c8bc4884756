"""Command lines that users paste into a shell, and command lines that users give as text.

A printed command is often pasted into another shell than the one that showed it, for example from
the log of a CI job. So a word is spelt alike for cmd.exe, PowerShell and POSIX shells if it can be.
"""

from __future__ import annotations

import glob
import os
import re
import shlex
import sys
from pathlib import PurePath
from typing import Final

_PLAIN: Final = re.compile(r"[\w./=+:-][\w./=+:@~-]*")
_PLAIN_PROGRAM_OF_WINDOWS: Final = re.compile(r"[\w.:~\\/-]+")
_SPECIAL_IN_QUOTES: Final = re.compile(r'["$`!]|\\(\\|\n|\Z)')
"""What a POSIX shell interprets between double quotes."""

_WORD_OF_WINDOWS: Final = re.compile(r"""'([^']*)'(?!\S)|((?:\\[\\"]|"(?:\\[\\"]|[^"])*+"|\S)++)""")
_QUOTE_OF_WINDOWS: Final = re.compile(r'(\\*)"')


def command_line(program: str, *arguments: str | PurePath) -> str:
    """Return the line that starts a program with its arguments.

    PowerShell needs ``&`` before a program in quotes, which cmd.exe refuses; the line has none.

    >>> print(command_line("pytest", "test_shop.py::test_pay[by card]", "-x"))
    pytest "test_shop.py::test_pay[by card]" -x
    """
    is_plain = _is_windows() and _PLAIN_PROGRAM_OF_WINDOWS.fullmatch(program)
    return " ".join([program if is_plain else quoted(program), *map(quoted, arguments)])


def quoted(argument: str | PurePath) -> str:
    """Return an argument for all shells, or else for cmd.exe on Windows and for POSIX elsewhere.

    A path gets forward slashes, which Windows accepts too.
    """
    word = argument.as_posix() if isinstance(argument, PurePath) else argument
    if _PLAIN.fullmatch(word):
        return word
    if not _is_windows():
        return shlex.quote(word) if _SPECIAL_IN_QUOTES.search(word) else f'"{word}"'
    # Backslashes escape only before a quote. With \" cmd.exe would take the quoting to have ended.
    escaped = re.sub(r'(\\+)(?="|\Z)', r"\1\1", word).replace('"', '""')
    return f'"{escaped}"'


def split_command(text: str) -> list[str]:
    """Return the words of a command. On Windows, a backslash escapes only a double quote.

    Raises:
        ValueError: A quote is not closed; Windows allows that.
    """
    if not _is_windows():
        return shlex.split(text)

    def unescape(quote: re.Match[str]) -> str:
        backslashes, is_escaped = divmod(len(quote[1]), 2)
        return "\\" * backslashes + '"' * is_escaped

    words = _WORD_OF_WINDOWS.findall(text)
    return [literal or _QUOTE_OF_WINDOWS.sub(unescape, other) for literal, other in words]


def expand_path(path: str) -> list[str]:
    """Return the files that a path with ``~`` or wildcards names, or else the path itself."""
    if re.match(r"~([/\\]|$)", path):
        path = os.path.expanduser(path)  # noqa: PTH111  (keeps the spelling)
    matches = [] if os.path.lexists(path) else glob.glob(path, recursive=True)  # noqa: PTH207
    return sorted(matches) or [path]


def relative_path(path: str | PurePath, folder: str | PurePath) -> PurePath:
    """Return the way from a folder to a path; to another drive of Windows, the whole path."""
    try:
        return PurePath(os.path.relpath(path, folder))
    except ValueError:
        return PurePath(path)


def in_notebook() -> bool:
    """Return whether this process is the kernel of a notebook."""
    get_ipython = getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)
    return hasattr(get_ipython(), "kernel")


def _is_windows() -> bool:
    return sys.platform == "win32"
