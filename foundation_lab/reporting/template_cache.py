"""The compiled template of the report, kept beside Python's bytecode.

Compiling the template would take a twentieth of a short run.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from importlib.util import cache_from_source
from pathlib import Path
from typing import TYPE_CHECKING

from jinja2 import FileSystemBytecodeCache

if TYPE_CHECKING:
    from jinja2.bccache import Bucket


class _Cache(FileSystemBytecodeCache):
    def dump_bytecode(self, bucket: Bucket) -> None:
        if not sys.dont_write_bytecode:
            with suppress(OSError):  # a read-only installation, or a full disk
                super().dump_bytecode(bucket)


def template_cache() -> FileSystemBytecodeCache:
    """Return the cache; Jinja2 ignores an entry if the template or Python has changed."""
    return _Cache(str(Path(cache_from_source(__file__)).parent), "%s.jinja")
