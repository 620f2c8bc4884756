"""Redirection of functions written in C, for all references to them.

A default argument ``timer=time.monotonic`` holds the C function itself, which no replacement of
names reaches. CPython calls such a function as ``code(receiver, arguments)``, and finds both in the
function object. A redirection sets the receiver to a Python object, and the code to the function of
CPython's C API that calls its first argument. Results and exceptions pass unchanged.

These rules keep the interpreter from crashing:

- Nothing is written unless interpreter, type and memory layout are as expected.
- The calling convention stays the same, so specialised bytecode remains valid.
- Both fields are written by one call in C, under the global interpreter lock. No thread, signal
  handler, tracer or finalizer sees half of the change.
- Code and receiver are never freed, so a thread may be inside a call when the redirection ends.
"""

from __future__ import annotations

import sys
import sysconfig
from importlib.util import find_spec
from types import BuiltinFunctionType, ModuleType
from typing import Any, Final

NEWEST_PYTHON: Final = (3, 15)
"""The newest version on which the redirection is tested."""

_CALLERS: Final = {
    0x01: "PyObject_CallObject",  # METH_VARARGS
    0x04: "PyObject_CallObject",  # METH_NOARGS
    0x08: "PyObject_CallOneArg",  # METH_O
}
"""For each calling convention, the function of the C API that has its signature."""


def is_supported() -> bool:
    """Return whether this interpreter allows redirections."""
    return obstacle() is None


def obstacle() -> str | None:
    """Return what keeps this interpreter from allowing redirections, if anything."""
    if sys.implementation.name != "cpython":
        return "this is not CPython"
    if sys.version_info[:2] > NEWEST_PYTHON:
        return "this Python is newer than {}.{}".format(*NEWEST_PYTHON)
    if sysconfig.get_config_var("Py_GIL_DISABLED"):
        return "this Python is free-threaded"
    if (compiler := getattr(sys, "_jit", None)) is not None and compiler.is_enabled():
        return "Python's JIT is enabled (PYTHON_JIT=0 switches it off)"
    if find_spec("_ctypes") is None:
        return "this Python lacks ctypes"
    return None


class Redirection:
    """A switch between the code of a C function and a Python object.

    Args:
        function: A function of a module that is written in C.
        receiver: The object to call in its place.

    Attributes:
        real: A copy of the function that is never redirected.

    Raises:
        TypeError: The function cannot be redirected safely.
    """

    def __init__(self, function: Any, receiver: object) -> None:
        refusal = TypeError(f"{function!r} cannot be redirected")
        is_in_c = type(function) is BuiltinFunctionType and type(function.__self__) is ModuleType
        if not (is_in_c and is_supported()):
            raise refusal
        import ctypes  # noqa: PLC0415  (not in every build of Python)

        word, thing, api = ctypes.c_size_t, ctypes.py_object, ctypes.pythonapi
        # `PyCFunctionObject` begins with: definition, receiver, name of the module.
        self._fields: Any = (word * 3).from_address(id(function) + object.__basicsize__)
        if self._fields[1:] != [id(function.__self__), id(function.__module__)]:
            raise refusal
        # The definition is a `PyMethodDef`: name, code, calling convention, docstring.
        definition = (word * 4).from_address(self._fields[0])
        convention = ctypes.c_int.from_buffer(definition, 2 * ctypes.sizeof(word)).value
        if convention not in _CALLERS:
            raise refusal
        unchanged, changed = (word * 4)(*definition), (word * 4)(*definition)
        changed[1] = word.from_buffer_copy(api[_CALLERS[convention]])
        # The receiver counts twice: the function owns one reference while it is redirected.
        for kept in (function, unchanged, changed, receiver, receiver):
            ctypes.PYFUNCTYPE(None, thing)(("Py_IncRef", api))(thing(kept))
        create = ctypes.PYFUNCTYPE(thing, word, thing, thing)(("PyCFunction_NewEx", api))
        self.real = create(ctypes.addressof(unchanged), function.__self__, function.__module__)
        self._off = self._fields[:2]
        self._on = [ctypes.addressof(changed), id(receiver)]

    def start(self) -> None:
        """Let the function call the receiver."""
        self._fields[:2] = self._on

    def stop(self) -> None:
        """Give the function its own code again."""
        self._fields[:2] = self._off
