"""Finds out whether the tests of a fault sweep need a hash seed, because its model has sets.

A test that was found with one order of a set may pass with another, although the bug is still
there. So each finding is run once more with another hash seed. That takes a new process, which a
model without any set is spared.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from foundation_lab.errors import ignoring_warnings
from foundation_lab.experiments.fault_sweep.schedules.attempt import replayed
from foundation_lab.experiments.fault_sweep.script import RANDOM
from foundation_lab.experiments.harness.executors.elsewhere import with_hash_seed
from foundation_lab.experiments.harness.executors.process import chosen_hash_seed
from foundation_lab.experiments.harness.models.function import FunctionModel
from foundation_lab.experiments.harness.run_cache.fingerprint import fingerprint, package_of
from foundation_lab.prose import Note

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.experiments.fault_sweep.runner import Models
    from foundation_lab.experiments.fault_sweep.search import Probe

DEPENDS_ON_HASHES: Final = Note(
    "the model's runs depend on Python's hash seed, so a result may not repeat in another process",
    "loop over `sorted(...)` instead of a set, and avoid `hash()`",
)


def needed_hash_seed(models: Models, defects: Sequence[tuple[Probe, str | None]]) -> str | None:
    """Return the hash seed that some runs with defects need, given any digests that they had.

    Returns:
        ``None`` if they need none, and `RANDOM` if only that of this process is known to do.
    """
    if not (defects and isinstance(models.usual, FunctionModel) and _uses_hashes(models.usual)):
        return None
    function = models.usual.source.function
    own = models.hash_seed or chosen_hash_seed()
    other = "1" if own == "0" else "0"
    probes, digests = zip(*defects, strict=True)
    try:
        with ignoring_warnings():  # the sweep has given those of the model
            runs = with_hash_seed(other, function, partial(_replayed, models, probes))
    except Exception:  # noqa: BLE001  (with `workers=0`, a model need not be fit for a worker)
        return None
    if any(run.error for run in runs):
        return None
    if not all(run.defects for run in runs):
        return own or RANDOM
    if all(digest in {None, run.digest} for digest, run in zip(digests, runs, strict=True)):
        return None
    return own or other


def _uses_hashes(model: FunctionModel) -> bool:
    function = model.source.function
    return fingerprint([function, model.values], package_of(function)).uses_hashes


def _replayed(models: Models, probes: Sequence[Probe]) -> list[Outcome]:
    return [replayed(models, probe, probe.seed) for probe in probes]
