"""Pickles a model with all the user's code that it refers to, so that no worker imports that code.

An import could find an edited file, and would miss variables that the caller has set. The copy need
not be perfect, because the digest of the rerun verifies it.
"""

from __future__ import annotations

import io
import math
import re
import sys
import threading
import warnings
from functools import cache
from itertools import count
from types import FunctionType
from typing import Any, Final, Self

import cloudpickle

from foundation_lab._user_code.own_code import is_own_module
from foundation_lab.experiments.running.pickler import Pickler
from foundation_lab.simulation.engine import Simulation

_RECREATED: Final[dict[type, Any]] = {
    type(make()): make for make in (threading.Lock, threading.RLock, threading.local)
}

_MODULES_OF_HANDLES: Final = ("multiprocessing.", "tempfile", "unittest.mock")
"""A copy of their objects would still refer to the caller's resources, or could not be loaded."""

_ONE_AT_A_TIME: Final = threading.RLock()
"""Warning filters and cloudpickle's registry of modules belong to the whole process."""


def dumps(model: object, max_bytes: float = math.inf) -> bytes:
    """Return the pickle of a model, or raise `OverflowError` if it is too large."""
    file = _LimitedFile()
    file.max_bytes = max_bytes
    with _ONE_AT_A_TIME, warnings.catch_warnings(action="ignore"):
        _Copier(file).dump(model)
    return file.getvalue()


class Placeholder:
    """Replaces what cannot be copied, such as a file or a connection, and ignores all calls."""

    def __getattr__(self, name: str) -> Self:
        if name.startswith("__"):
            raise AttributeError(name)
        return self

    def __call__(self, *_arguments: object, **_keywords: object) -> Self:
        """Do nothing."""
        return self

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        pass


class _Copier(Pickler):
    def copies(self, module: str) -> bool:
        file = getattr(sys.modules.get(module), "__file__", None)
        return (file is None or file.endswith(".py")) and _is_own(module, file)

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if kind is FunctionType or issubclass(kind, type):
            return self._definition(value)
        if (reduced := super().reducer_override(value)) is not NotImplemented:
            return reduced
        if kind in _RECREATED:
            return _RECREATED[kind], ()
        if kind is count and (whole := re.fullmatch(r"count\(([-\d, ]+)\)", repr(value))):
            return count, tuple(map(int, whole[1].split(",")))  # Python 3.14 cannot pickle it
        return self._instance(value)

    def _definition(self, value: Any) -> Any:
        name = str(value.__module__)
        is_registered = name in cloudpickle.list_registry_pickle_by_value()
        if is_registered or name not in sys.modules or not self.copies(name):
            return super().reducer_override(value)
        cloudpickle.register_pickle_by_value(sys.modules[name])
        try:
            return super().reducer_override(value)
        finally:
            cloudpickle.unregister_pickle_by_value(sys.modules[name])

    def _instance(self, value: Any) -> Any:
        kind = type(value)
        is_handle = kind is io.TextIOWrapper or str(kind.__module__).startswith(_MODULES_OF_HANDLES)
        if is_handle or issubclass(kind, Simulation):  # that of an earlier run
            return Placeholder, ()
        if kind in self.dispatch_table:
            return NotImplemented
        try:
            return value.__reduce_ex__(self.proto)
        except Exception:  # noqa: BLE001  (the user's objects may raise anything)
            return Placeholder, ()


@cache
def _is_own(module: str, _file: str | None) -> bool:
    return is_own_module(module)


class _LimitedFile(io.BytesIO):
    max_bytes: float

    def write(self, data: Any) -> int:
        if self.tell() + memoryview(data).nbytes > self.max_bytes:
            raise OverflowError
        return super().write(data)
