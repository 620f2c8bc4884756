"""foundation_lab: services and agents in virtual time, with every event recorded.

Public names are listed in `__init__.pyi` and loaded on first use, which keeps the import fast.
"""

import sys

from foundation_lab import _repeats, _saved_sweeps
from foundation_lab._former_modules import FormerModules
from foundation_lab._lazy_names import lazy_names
from foundation_lab._light import MissingDependencies

__version__ = "0.5.0"


def _counterfactual_for_report(run):  # noqa: ANN001, ANN202  (`_repeats` has the types, which are slow to load)
    from foundation_lab.experiments.replays.counterfactuals import counterfactual_for_report  # noqa: PLC0415  (heavy)

    return counterfactual_for_report(run)


def _load_sweep(folder):  # noqa: ANN001, ANN202  (`_saved_sweeps` has the types)
    from foundation_lab.experiments.results import Results  # noqa: PLC0415  (heavy)

    return Results.load(folder)


_saved_sweeps.load = _load_sweep
_repeats.counterfactual_for_report = _counterfactual_for_report
sys.meta_path.insert(0, FormerModules())
sys.meta_path.append(MissingDependencies())

if "IPython" in sys.modules:
    from foundation_lab._tracebacks import hide_our_frames_in_ipython

    hide_our_frames_in_ipython()

__getattr__, __dir__, __all__ = lazy_names(
    __name__,
    __file__,
    completed="""
        agents alerting analytics distributions errors faults formats lab reporting services
        simulation telemetry testing workloads
        Aggregates Backend CircuitBreaker Event Recording Retry Service ServiceError Simulation
        Timeout Workload
        exponential exponential_backoff inject pipeline poisson request
    """,  # the other names are completed in their sub-package, such as `services.Cache`
    suggested="testing lab",
)
