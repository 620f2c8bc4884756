"""Makes one call on a worker with a chosen hash seed.

Python orders a set of strings by their hashes, which differ between processes. Workers all have one
hash seed, but the user's process has a random one. If an agent loops over a set of its peers, a run
that a worker has made can therefore be repeated only on a worker.
"""

from __future__ import annotations

import io
import pickle
import sys
from contextlib import closing
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar, cast

from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.experiments.harness.executors.pickler import Pickler
from foundation_lab.experiments.harness.executors.pool import Job, Task, TaskPool
from foundation_lab.experiments.harness.run_cache.fingerprint import fingerprint, package_of
from foundation_lab.recording.recording import Recording
from foundation_lab.simulation.creation import limiting_rows

if TYPE_CHECKING:
    from collections.abc import Callable

_T = TypeVar("_T")


def with_hash_seed(hash_seed: str, model: Callable[..., Any], call: Callable[[], _T]) -> _T:
    """Return the result of a call that runs a `model` function, or raise its exception.

    Raises:
        ChildProcessError: The worker has died.
    """
    package = package_of(model)
    code = fingerprint([model, None], package)  # as in an experiment, whose workers it can reuse
    task = Task(Job(partial(_answer, _pickled(call)), code), seed=0)
    with closing(TaskPool(1, None, lambda: code, package, hash_seed=hash_seed)) as pool:
        ((_, finished),) = pool.run([task])
    if not isinstance(finished.outcome, _Answer):
        raise ChildProcessError(f"The model could not be rerun: {finished.outcome.error}.")
    result, error = pickle.loads(finished.outcome.content)  # noqa: S301  (from our own worker)
    if error is not None:
        raise error
    return cast("_T", result)


class _Answer(Outcome):
    """The pickled result and exception of a call."""

    content: bytes = b""


def _answer(call: bytes, _seed: int) -> _Answer:
    try:
        with limiting_rows(sys.maxsize):  # the files of spilled events would stay with the worker
            result = pickle.loads(call)()  # noqa: S301  (from the user's own process)
    except Exception as error:  # noqa: BLE001  (the caller raises it)
        return _Answer(content=_pickled((None, error)))
    return _Answer(content=_pickled((result, None)))


def _pickled(value: object) -> bytes:
    file = io.BytesIO()
    _Pickler(file).dump(value)
    return file.getvalue()


class _Pickler(Pickler):
    """Pickles a recording without its recorder, which has a second copy of the events."""

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, Recording):
            return Recording, (value._parts, value.facts)
        return super().reducer_override(value)
