"""Pickles a model together with all the user code that it refers to.

This saves workers from importing that code. An import could pick up an edited file, and would miss
variables that the caller has set.
"""

from __future__ import annotations

import io
import math
import pickle
import sys
from functools import cache
from types import FunctionType
from typing import Any, Final

import cloudpickle

from foundation_lab._user_code.own_code import is_own_module
from foundation_lab.errors import ignoring_warnings
from foundation_lab.experiments.drain import stand_ins
from foundation_lab.experiments.reuse.references import Uses
from foundation_lab.experiments.running.pickler import Pickler
from foundation_lab.telemetry.real_threads import process_lock

_ONE_AT_A_TIME: Final = process_lock()
"""cloudpickle's module registry is global to the process."""


def dumps(model: object, max_bytes: float = math.inf) -> bytes:
    """Pickle a model. Raise `OverflowError` if the result exceeds `max_bytes`."""
    file = _LimitedFile()
    file.max_bytes = max_bytes
    with _ONE_AT_A_TIME, ignoring_warnings():
        copier = _Copier(file)
        copier.dump(model)
        sent: set[str] = set()
        while names := sorted((copier.imports - sent) & sys.modules.keys()):
            sent.update(names)
            copier.dump({name: sys.modules[name] for name in names if copier.copies(name)})
        copier.dump(None)
    return file.getvalue()


def loads(copy: bytes) -> Any:
    """Unpickle a model, and install copies of the user modules that its functions import."""
    unpickler = pickle.Unpickler(io.BytesIO(copy))  # noqa: S301  (from the user's own process)
    model = unpickler.load()
    for modules in iter(unpickler.load, None):
        sys.modules.update(modules)
    return model


class _Copier(Pickler):
    def __init__(self, file: io.BytesIO) -> None:
        super().__init__(file)
        self.imports: set[str] = set()

    def copies(self, module: str) -> bool:
        file = getattr(sys.modules.get(module), "__file__", None)
        return (file is None or file.endswith(".py")) and _is_own(module, file)

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if kind is FunctionType and self.copies(str(value.__module__)):
            self.imports.update(Uses(value).imports())
        if kind is FunctionType or issubclass(kind, type):
            return self._definition(value)
        if (reduced := super().reducer_override(value)) is not NotImplemented:
            return reduced
        return stand_ins.reduced(value) or self._instance(value)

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
        if kind in self.dispatch_table:
            return NotImplemented
        try:
            reduced = value.__reduce_ex__(self.proto)
        except Exception:  # noqa: BLE001  (the user's objects may raise anything)
            return stand_ins.Placeholder, (kind.__name__,)
        # Pickle looks up `__setstate__` on the empty object, where `__getattr__` may recurse.
        may_recurse = hasattr(kind, "__getattr__") and not hasattr(kind, "__setstate__")
        match reduced:
            case str() if hasattr(value, "__wrapped__") and self.copies(value.__module__):
                return object.__new__, (kind,), vars(value)  # a user's decorated function
            case create, arguments, dict(state), items, pairs if may_recurse:
                return create, arguments, state, items, pairs, _set_attributes
        return reduced


def _set_attributes(instance: object, state: dict[str, Any]) -> None:
    vars(instance).update(state)


@cache
def _is_own(module: str, _file: str | None) -> bool:
    return is_own_module(module)


class _LimitedFile(io.BytesIO):
    max_bytes: float

    def write(self, data: Any) -> int:
        if self.tell() + memoryview(data).nbytes > self.max_bytes:
            raise OverflowError
        return super().write(data)
