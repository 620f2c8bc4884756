"""Names the files of a recording's event tables, so that this system can store them.

A file is normally named after its event. If that is impossible, it gets an *escaped* name:

    shop.paid                 shop.paid.parquet
    GET /orders/{id}.stop     GET_orders_id_stop~<hash of the name>.parquet

No event has a plain file name with a tilde, so the two kinds cannot collide.
"""

from __future__ import annotations

import hashlib
import re
import sys
from collections import Counter
from typing import TYPE_CHECKING, Final
from unicodedata import normalize

if TYPE_CHECKING:
    from collections.abc import Collection

DEVICES_OF_WINDOWS: Final = re.compile(r"(con|prn|aux|nul|(com|lpt)[1-9¹²³])(\..*)?", re.IGNORECASE)

_PLATFORM: Final = sys.platform
_SUFFIX: Final = ".parquet"
_PORTABLE: Final = re.compile(r"[\w-][\w.-]*")
_MOST_BYTES: Final = 255
"""The limit for a file name on common file systems."""
_READABLE_PART: Final = 40
"""The characters that an escaped name keeps, since Windows limits a whole path to 260."""


def table_files(names: Collection[str]) -> dict[str, str]:
    """Return the file to write for each of the event names in one folder."""
    spellings = Counter(map(_folded, names))
    files = {}
    for name in names:
        # Programs read these files by name, so a limit of one system does not apply to the others.
        is_device = _PLATFORM == "win32" and DEVICES_OF_WINDOWS.fullmatch(name)
        clashes = _PLATFORM in {"win32", "darwin"} and spellings[_folded(name)] > 1
        is_plain = _PORTABLE.fullmatch(name) and not (is_device or clashes)
        plain = plain_file(name) if is_plain else None
        files[name] = plain or escaped_file(name)
    return files


def table_stems(names: Collection[str]) -> dict[str, str]:
    """Return `table_files` without the suffix, for other formats."""
    return {name: file.removesuffix(_SUFFIX) for name, file in table_files(names).items()}


def has_escaped_files(names: Collection[str]) -> bool:
    """Return whether `table_files` escapes any of these names."""
    return any(file != plain_file(name) for name, file in table_files(names).items())


def plain_file(name: str) -> str | None:
    """Return the file named after an event, unless it would be too long or in another folder."""
    is_path = not name or name.startswith(".") or any(each in name for each in "/\\\0:")
    file = name + _SUFFIX
    return None if is_path or len(file.encode()) > _MOST_BYTES else file


def escaped_file(name: str) -> str:
    """Return a short ASCII file name that no other event has, even if case is ignored."""
    readable = re.sub(r"[^A-Za-z0-9]+", "_", name)[:_READABLE_PART]
    return f"{readable}~{hashlib.sha256(name.encode()).hexdigest()[:20]}{_SUFFIX}"


def _folded(name: str) -> str:
    """Return a name as Windows and macOS compare it."""
    return normalize("NFD", name.upper().casefold())
