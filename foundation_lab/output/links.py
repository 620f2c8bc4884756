"""The path of a written page, which a notebook shows as a link."""

from __future__ import annotations

import html
import os
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

if TYPE_CHECKING:
    _LocalPath = Path
else:  # before Python 3.12, only `PosixPath` and `WindowsPath` can have subclasses
    _LocalPath = type(Path())


class LinkedPath(_LocalPath):
    """A path like any other, except in the output of a cell."""

    __slots__ = ()

    def __repr__(self) -> str:
        return repr(Path(self))

    def _repr_pretty_(self, printer: Any, _is_cycle: object) -> None:
        printer.text(str(self))

    def _repr_html_(self) -> str:
        path = Path(self)
        if path.is_relative_to(Path.cwd()):  # Jupyter serves files relative to the notebook
            path = path.relative_to(Path.cwd())
        address = path.as_uri() if path.is_absolute() else quote(os.fsencode(path.as_posix()))
        text = html.escape(str(path).encode(errors="backslashreplace").decode())
        return f'<a href="{address}" target="_blank">{text}</a>'
