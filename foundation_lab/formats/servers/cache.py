"""Answers of servers on the disk, so that a second run asks only for what is new.

A file is named by a hash of its request, and only its owner can read it. A cache that cannot be
read or written is the same as an empty one.
"""

from __future__ import annotations

import hashlib
import os
import re
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Final, TypeVar

import msgspec

from foundation_lab.formats.servers.period import now

Answer = TypeVar("Answer")

CACHE: Final = "FOUNDATION_LAB_CACHE"
"""The variable with the folder of the cache, or ``off``."""

LARGEST: Final = 2**30
"""The bytes of all answers; the oldest are removed first."""

OLDEST: Final = 7 * 86_400.0
"""The seconds for which an answer is kept; a copy should not outlive the server's data for long."""

_OWN_NAME: Final = re.compile(r"[0-9a-f]{64}\.answer\w*")


class AnswerCache:
    """The folder in ``FOUNDATION_LAB_CACHE``; by default one in the user's cache."""

    def __init__(self) -> None:
        given = os.environ.get(CACHE)
        usual = Path(os.environ.get("XDG_CACHE_HOME") or "~/.cache", "foundation_lab", "servers")
        # Unlike that of Path, this function accepts a user without a home.
        folder = Path(os.path.expanduser(given or usual))  # noqa: PTH111
        self._folder = None if given == "off" else folder
        self._room = LARGEST

    def get(self, key: str, kind: type[Answer]) -> Answer | None:
        """Return the decoded answer to a request, if it is kept and intact."""
        if self._folder is not None:
            with suppress(OSError, ValueError):
                return msgspec.json.decode((self._folder / _name(key)).read_bytes(), type=kind)
        return None

    def put(self, key: str, body: bytes) -> None:
        """Keep the answer to a request, unless this run has filled the cache."""
        self._room -= len(body)
        if self._folder is None or self._room < 0:
            return
        with suppress(OSError):
            self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            descriptor, new = tempfile.mkstemp(prefix=_name(key), dir=self._folder)
            with os.fdopen(descriptor, "wb") as file:
                file.write(body)
            Path(new).replace(self._folder / _name(key))

    def prune(self) -> None:
        """Remove the answers that are too old or too many; other files stay."""
        if self._folder is None:
            return
        with suppress(OSError):
            own = (file for file in self._folder.iterdir() if _OWN_NAME.fullmatch(file.name))
            states = {file: file.stat() for file in own}
            size = 0
            for file in sorted(states, key=lambda each: -states[each].st_mtime):
                size += states[file].st_size
                if size > LARGEST or states[file].st_mtime < now() - OLDEST:
                    file.unlink()


def _name(key: str) -> str:
    return f"{hashlib.sha256(key.encode()).hexdigest()}.answer"
