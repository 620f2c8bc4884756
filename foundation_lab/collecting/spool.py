"""The folder in which a receiver keeps the bodies of requests, as files that `formats.read` reads.

They have the two layouts of the collector's file exporter: protobuf after its length, and JSON
lines. A body is in the hands of the system before it is acknowledged, so it survives a kill, but
not a power cut. No file is ever opened for writing twice, so a torn body can only be a file's last.
"""

from __future__ import annotations

import hashlib
import threading
import time
from collections import deque
from contextlib import suppress
from itertools import count
from math import inf
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from io import FileIO
    from pathlib import Path

PROTOBUF: Final = ".pb"
JSON: Final = ".jsonl"

_LENGTH_BYTES: Final = 4

_LONGEST_PERIOD: Final = 60.0
"""The seconds after which new files are begun."""

_PERIODS_KEPT: Final = 10
"""Retention removes whole files; with so many periods, it keeps at most a tenth too much."""

_REMEMBERED: Final = 10_000
"""The bodies whose repetition is noticed: five minutes, as exporters try, at 30 a second."""


class Spool:
    """Appends bodies to the files of a new folder, from any thread.

    Args:
        folder: The folder, which must not exist. Only the user can read it, since the bodies still
            have their secrets.
        keep: When new files are begun, those that are older than so many seconds are removed.

    Attributes:
        bodies: The number of bodies that were appended.
    """

    def __init__(self, folder: Path, keep: float | None = None) -> None:
        folder.mkdir(mode=0o700, parents=True)
        self.bodies = 0
        self._folder, self._keep = folder.absolute(), keep
        self._period = (
            _LONGEST_PERIOD if keep is None else min(_LONGEST_PERIOD, keep / _PERIODS_KEPT)
        )
        self._period_end = 0.0
        self._numbers = count(1)
        self._open: dict[str, FileIO] = {}
        self._written: deque[tuple[float, Path]] = deque()  # each file with the end of its period
        self._digests: dict[bytes, None] = {}  # of the latest bodies, the oldest first
        self._lock = threading.Lock()
        self._is_closed = False

    def append(self, suffix: str, body: bytes) -> None:
        """Append a body in `PROTOBUF` or `JSON`, unless it is repeated, as after a lost answer.

        Raises:
            OSError: The body was not kept: the disk is full, or the spool is closed.
        """
        if suffix == PROTOBUF:
            framed = len(body).to_bytes(_LENGTH_BYTES) + body
        else:
            framed = body.replace(b"\n", b" ").replace(b"\r", b" ") + b"\n"
        digest = hashlib.sha256(body).digest()
        with self._lock:
            if self._is_closed:
                raise OSError("the receiver has stopped")
            if digest in self._digests:
                return
            if (now := time.time()) >= self._period_end:
                self._begin_period(now)
            self._write(suffix, framed)
            self.bodies += 1
            self._digests[digest] = None
            if len(self._digests) > _REMEMBERED:
                del self._digests[next(iter(self._digests))]

    def close(self) -> None:
        """Close the files; later bodies are refused."""
        with self._lock:
            self._is_closed = True
            self._close_files()

    def _begin_period(self, now: float) -> None:
        self._close_files()
        self._period_end = now + self._period
        oldest = -inf if self._keep is None else now - self._keep
        with suppress(PermissionError):  # on Windows, a file that is being read waits for next time
            while self._written and self._written[0][0] < oldest:
                self._written[0][1].unlink(missing_ok=True)
                self._written.popleft()

    def _write(self, suffix: str, framed: bytes) -> None:
        if suffix not in self._open:
            path = self._folder / f"{next(self._numbers):06}{suffix}"
            self._open[suffix] = path.open("xb", buffering=0)
            self._written.append((self._period_end, path))
        file, rest = self._open[suffix], memoryview(framed)
        size = file.tell()
        try:
            while rest:
                rest = rest[file.write(rest) :]
        except OSError:
            with suppress(OSError), self._open.pop(suffix):
                file.truncate(size)
            raise

    def _close_files(self) -> None:
        while self._open:
            self._open.popitem()[1].close()


def whole_bodies(suffix: str, content: bytes) -> bytes:
    r"""Return the content of a file without a last body that is still being written.

    >>> whole_bodies(JSON, b'{}\n{"res'), whole_bodies(PROTOBUF, b"\0\0\0\1a\0\0\0\2b")
    (b'{}\n', b'\x00\x00\x00\x01a')
    """
    if suffix == JSON:
        return content[: content.rfind(b"\n") + 1]
    end = 0
    while True:
        start = end + _LENGTH_BYTES
        following = start + int.from_bytes(content[end:start])
        if following > len(content):
            return content[:end]
        end = following
