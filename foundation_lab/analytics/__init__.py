"""Analyses of recordings, as pure functions that take a dataframe and return one or a result.

An analysis never modifies its input, and the dataframe that it returns can be passed to another
analysis. A polars or pandas series needs no `column` argument, and a recording is treated as its
table of calls. Timedeltas are converted to seconds (see `frames`). The keywords `client`,
`outcome`, `start` and `end` filter the rows (see `selection`).

Start with `samples/percentiles`. The main subpackages are:

- `samples`, `series`, `relations`, `queues`, `calls`: statistics for each kind of data.
- `explore`, `breakdowns`: the exploratory analyses that `lab` exports.
- `metrics`: the definitions of error rate, latency and the other stream metrics.
- `detection`, `anomaly_search`, `shapes`: anomalies, change points and trends.
- `changes`, `replays`: comparisons of two sets of requests, or of two runs.
- `usage`: resource utilisation and bottlenecks.
- `investigation`: root cause analysis, which combines the others. It is loaded on first use.
- `wording`: the headlines and caveats of results.
"""

from importlib import import_module
from typing import TYPE_CHECKING

from foundation_lab._interface.suggestions import refuse_calls_of_modules, unknown_attribute
from foundation_lab.analytics.calls.call_trees import (
    critical_path,
    incoming,
    requests,
    self_times,
    service_map,
)
from foundation_lab.analytics.calls.messages import agent_activity, known_messages, messages
from foundation_lab.analytics.calls.model_calls import model_usage
from foundation_lab.analytics.calls.workers import worker_pools
from foundation_lab.analytics.changes.comparison import what_changed
from foundation_lab.analytics.changes.result import Changes
from foundation_lab.analytics.detection.anomalies import anomalies
from foundation_lab.analytics.detection.change_points import change_points
from foundation_lab.analytics.detection.trends import trend, trends
from foundation_lab.analytics.display import Conclusion, conclusion
from foundation_lab.analytics.named_series.table import time_series
from foundation_lab.analytics.queues.finite_queues import (
    BoundedQueue,
    ClosedQueue,
    interactive_response_time,
    machine_repairman,
    mmck,
)
from foundation_lab.analytics.queues.queueing import (
    ImpatientQueue,
    Queue,
    QueueFigures,
    erlang_b,
    erlang_c,
    md1,
    mg1,
    mm1,
    mmc,
    mmc_d,
    priority_waits,
    processor_sharing,
)
from foundation_lab.analytics.queues.resource_usage import resource_usage
from foundation_lab.analytics.queues.sojourn_times import LittlesLaw, littles_law
from foundation_lab.analytics.queues.steady_state import (
    ConfidenceInterval,
    batch_means,
    confidence_interval,
    effective_sample_size,
    run_length,
    steady_state,
    warm_up,
)
from foundation_lab.analytics.relations.correlation import BestLag, best_lag, lag_correlation
from foundation_lab.analytics.relations.correlation_matrix import correlations
from foundation_lab.analytics.relations.joins import affected, causes, correlate, effects, journeys
from foundation_lab.analytics.samples.comparisons import compare, compare_samples
from foundation_lab.analytics.samples.differences import (
    QuantileDifference,
    effect_size,
    quantile_difference,
)
from foundation_lab.analytics.samples.percentiles import percentiles
from foundation_lab.analytics.series.anomaly_scores import anomaly_scores
from foundation_lab.analytics.series.baselines import baseline
from foundation_lab.analytics.series.histograms import cdf, heat_map, histogram
from foundation_lab.analytics.series.moving_averages import ewma, moving_average
from foundation_lab.analytics.series.slopes import Trend
from foundation_lab.analytics.series.windows import align, red_metrics, tumbling
from foundation_lab.recording.recording import frames_by_guess

if TYPE_CHECKING:
    from foundation_lab.analytics.investigation import Investigation, investigate

__all__ = [
    "BestLag",
    "BoundedQueue",
    "Changes",
    "ClosedQueue",
    "Conclusion",
    "ConfidenceInterval",
    "ImpatientQueue",
    "Investigation",
    "LittlesLaw",
    "QuantileDifference",
    "Queue",
    "QueueFigures",
    "Trend",
    "affected",
    "agent_activity",
    "align",
    "anomalies",
    "anomaly_scores",
    "baseline",
    "batch_means",
    "best_lag",
    "causes",
    "cdf",
    "change_points",
    "compare",
    "compare_samples",
    "conclusion",
    "confidence_interval",
    "correlate",
    "correlations",
    "critical_path",
    "effect_size",
    "effective_sample_size",
    "effects",
    "erlang_b",
    "erlang_c",
    "ewma",
    "heat_map",
    "histogram",
    "incoming",
    "interactive_response_time",
    "investigate",
    "journeys",
    "known_messages",
    "lag_correlation",
    "littles_law",
    "machine_repairman",
    "md1",
    "messages",
    "mg1",
    "mm1",
    "mmc",
    "mmc_d",
    "mmck",
    "model_usage",
    "moving_average",
    "percentiles",
    "priority_waits",
    "processor_sharing",
    "quantile_difference",
    "red_metrics",
    "requests",
    "resource_usage",
    "run_length",
    "self_times",
    "service_map",
    "steady_state",
    "time_series",
    "trend",
    "trends",
    "tumbling",
    "warm_up",
    "what_changed",
    "worker_pools",
]

__dir__ = __all__.copy  # completion offers only these

_NEIGHBOURS = "reporting.charts reporting.views lab"
refuse_calls_of_modules(globals(), _NEIGHBOURS, frames_by_guess)

if not TYPE_CHECKING:  # a type checker would then accept any name

    def __getattr__(name: str) -> object:
        """Load the root cause analysis, or refuse an unknown name with the call that works."""
        if name in {"Investigation", "investigate", "investigation"}:
            module = import_module(f"{__name__}.investigation")
            globals().update(Investigation=module.Investigation, investigate=module.investigate)
            refuse_calls_of_modules(globals(), _NEIGHBOURS, frames_by_guess)
            return globals()[name]
        raise unknown_attribute(
            f"module {__name__!r}", name, __all__, packages=_NEIGHBOURS, expressions=frames_by_guess
        )
