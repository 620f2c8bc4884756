# The public names, each with the module that defines it. They are loaded when they are first used.

from foundation_lab.analytics.agents.messages import (
    agent_activity as agent_activity,
    known_messages as known_messages,
    messages as messages,
)
from foundation_lab.analytics.agents.model_calls import model_usage as model_usage
from foundation_lab.analytics.calls.call_trees import (
    critical_path as critical_path,
    requests as requests,
    self_times as self_times,
    service_map as service_map,
)
from foundation_lab.analytics.calls.joins import (
    affected as affected,
    causes as causes,
    correlate as correlate,
    effects as effects,
    journeys as journeys,
)
from foundation_lab.analytics.calls.workers import worker_pools as worker_pools
from foundation_lab.analytics.comparisons.result import Changes as Changes
from foundation_lab.analytics.queueing.closed_form import (
    QueueFigures as QueueFigures,
    erlang_b as erlang_b,
    erlang_c as erlang_c,
    mg1 as mg1,
    mmc as mmc,
    processor_sharing as processor_sharing,
)
from foundation_lab.analytics.queueing.finite_queues import (
    ClosedQueue as ClosedQueue,
    interactive_response_time as interactive_response_time,
    machine_repairman as machine_repairman,
)
from foundation_lab.analytics.queueing.sojourn_times import (
    LittlesLaw as LittlesLaw,
    littles_law as littles_law,
)
from foundation_lab.analytics.queueing.steady_state import (
    ConfidenceInterval as ConfidenceInterval,
    batch_means as batch_means,
    confidence_interval as confidence_interval,
    effective_sample_size as effective_sample_size,
    run_length as run_length,
    steady_state as steady_state,
    warm_up as warm_up,
)
from foundation_lab.analytics.series.heat_map import heat_map as heat_map
from foundation_lab.analytics.series.table import time_series as time_series
from foundation_lab.analytics.utilisation.resource_usage import resource_usage as resource_usage
