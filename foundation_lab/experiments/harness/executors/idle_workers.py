"""Keeps idle worker processes for reuse, because starting one takes about a second."""

from __future__ import annotations

import atexit
import os
import sys
from collections import defaultdict
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from foundation_lab.experiments.harness.executors.import_path import ImportPath

if TYPE_CHECKING:
    from foundation_lab.experiments.harness.executors.process import Interpreter
    from foundation_lab.experiments.harness.run_cache.fingerprint import Fingerprint

IDLE_SECONDS: Final = 300
"""An idle worker exits after this time, to free its memory."""

MAX_IDLE: Final = (os.cpu_count() or 1) + 4
"""Enough for one sweep on all cores, and a few workers from earlier models."""

_idle: Final[dict[int, dict[Interpreter, object]]] = defaultdict(dict)
"""The idle workers and their keys, by parent process id, because a fork must not use them."""


def key_for(model: Fingerprint) -> object:
    """Return the key under which a model's workers may be reused, or ``None`` if they may not.

    A model can leave arbitrary state in its process, such as a patched library. A worker is
    therefore reused only for the same version of the same model, and only if a new worker would
    inherit the same settings.
    """
    # A cache in an imported module may contain stale data from a file.
    if model.unchecked or any(cache.module != "__main__" for cache in model.caches):
        return None
    modules = sorted({variable.module for variable in model.variables})
    files = [getattr(sys.modules.get(module), "__file__", None) for module in modules]
    try:
        sources = [Path(file).read_bytes() for file in files if file]
        outputs = [os.fstat(descriptor).st_ino for descriptor in (1, 2)]
    except OSError:
        return None
    environment = {**os.environ, "PYTEST_CURRENT_TEST": ""}
    return (
        model.digest,
        sources,
        outputs,
        environment,
        Path.cwd(),
        ImportPath.current(),
        [*sys.argv],
    )


def take(key: object) -> Interpreter | None:
    """Return a worker that was kept under a key, if one is still alive."""
    idle = _idle[os.getpid()]
    for process, its_key in idle.copy().items():
        if its_key == key and idle.pop(process, None):  # another thread may have been faster
            with suppress(ChildProcessError):
                process.call(os.chdir, Path.cwd())
                return process
    return None


def keep(process: Interpreter, key: object, seconds: float = IDLE_SECONDS) -> None:
    """Keep a worker for `take`, and close the oldest ones if there are too many."""
    idle = _idle[os.getpid()]
    with suppress(ChildProcessError):
        # Windows cannot delete the working directory of a process.
        process.call(os.chdir, sys.prefix, keep_alive=seconds)
        idle[process] = key
    for oldest in list(idle)[:-MAX_IDLE]:
        if idle.pop(oldest, None):
            oldest.close()


@atexit.register
def close_all() -> None:
    """Close all idle workers."""
    for process in _idle.pop(os.getpid(), {}):
        process.close()
