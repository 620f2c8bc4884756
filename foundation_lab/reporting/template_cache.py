"""The compiled template of the report, kept beside Python's bytecode.

Compiling the template would take a twentieth of a short run.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from functools import cache
from importlib.util import cache_from_source
from pathlib import Path
from typing import TYPE_CHECKING

from jinja2 import FileSystemBytecodeCache

if TYPE_CHECKING:
    from jinja2.bccache import Bucket


class _Cache(FileSystemBytecodeCache):
    """Also keeps the code in memory, for installations in which no bytecode can be written."""

    _latest: bytes = b""

    def load_bytecode(self, bucket: Bucket) -> None:
        bucket.bytecode_from_string(self._latest)
        if bucket.code is None:
            super().load_bytecode(bucket)

    def dump_bytecode(self, bucket: Bucket) -> None:
        self._latest = bucket.bytecode_to_string()
        if not sys.dont_write_bytecode:
            with suppress(OSError):  # a read-only installation, or a full disk
                super().dump_bytecode(bucket)


@cache
def template_cache() -> FileSystemBytecodeCache:
    """Return the cache; Jinja2 ignores an entry if the template or Python has changed."""
    return _Cache(str(Path(cache_from_source(__file__)).parent), "%s.jinja")
