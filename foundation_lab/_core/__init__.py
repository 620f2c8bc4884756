"""Private: the optional compiled core, with the kernel's and recorder's hottest functions in C.

A function decorated with `accelerated` has a counterpart of the same name in one of the C files
here. The Python function is the reference implementation: it runs when the core is not compiled,
and the C version falls back to it for unusual arguments. Always change both together.

The C code defines no data structures. It operates on the same objects as the Python code, and is
fastest when their attributes are declared in `__slots__`. See `core.h` for the safety rules,
`scope.h` for the helpers that longer functions use, and `hatch_build.py` for the build.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from functools import update_wrapper
from importlib import import_module
from types import ModuleType
from typing import Any, TypeVar, cast

from foundation_lab._core import sources

Function = TypeVar("Function", bound="Callable[..., Any]")


def accelerated(**constants: object) -> Callable[[Function], Function]:
    """Return a decorator that replaces a function by its C version, if the core is compiled.

    Args:
        constants: The objects that the C version needs beside the function's arguments.
    """

    def replace(function: Function) -> Function:
        if _module is None:
            return function
        compiled = _module.function(function.__name__, function, constants)
        if "<locals>" in function.__qualname__:  # no method, and never inspected
            return cast("Function", compiled.call)
        return cast("Function", update_wrapper(compiled, function))

    return replace


def _load() -> tuple[ModuleType | None, str]:
    """Return the compiled module if it can be used, and a description of the core that runs."""
    if os.environ.get("FOUNDATION_LAB_PURE", "") not in {"", "0"}:
        return None, "pure Python: FOUNDATION_LAB_PURE is set"
    try:
        module = import_module(f"{__name__}._compiled")
    except ModuleNotFoundError:
        return None, "pure Python: installed without the compiled core"
    except ImportError as error:
        problem = f"cannot be loaded ({error})"
    else:
        # Frozen programs have no sources.
        if not sources.files() or sources.checksum() == module.CHECKSUM:
            return module, "compiled core"
        problem = "is out of date"
    description = f"pure Python: the compiled core {problem}; reinstall the package to rebuild it"
    if sys.stderr is not None and (os.isatty(2) or "ipykernel" in sys.modules):
        # Not a warning: results are the same, and test suites turn warnings into errors.
        sys.stderr.write(f"foundation-lab is running in {description}\n")
    return None, description


_module, DESCRIPTION = _load()
IS_COMPILED = _module is not None
