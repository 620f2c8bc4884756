# The public names, each with the module that defines it. They are loaded when they are first used.

from foundation_lab import (
    agents as agents,
    alerting as alerting,
    analytics as analytics,
    cli as cli,
    errors as errors,
    formats as formats,
    lab as lab,
    recording as recording,
    reporting as reporting,
    scenario as scenario,
    services as services,
    simulation as simulation,
    telemetry as telemetry,
    testing as testing,
)
from foundation_lab.distributions.compositions import (
    empirical as empirical,
    hyperexponential as hyperexponential,
    mixture as mixture,
    shifted as shifted,
    triangular as triangular,
)
from foundation_lab.distributions.distribution import (
    constant as constant,
    erlang as erlang,
    exponential as exponential,
    gamma as gamma,
    lognormal as lognormal,
    normal as normal,
    pareto as pareto,
    uniform as uniform,
    weibull as weibull,
)
from foundation_lab.distributions.percentiles import (
    quantiles as quantiles,
)
from foundation_lab.errors import (
    AgentLost as AgentLost,
    BackendError as BackendError,
    BulkheadFull as BulkheadFull,
    CheckoutTimeout as CheckoutTimeout,
    CircuitOpen as CircuitOpen,
    ConnectFailed as ConnectFailed,
    ConnectionLost as ConnectionLost,
    ConnectionReset as ConnectionReset,
    CoordinationError as CoordinationError,
    DeadlinePassed as DeadlinePassed,
    LimitReached as LimitReached,
    LoadShed as LoadShed,
    NoHost as NoHost,
    QueueFull as QueueFull,
    RateLimited as RateLimited,
    Rejected as Rejected,
    ResourceExhausted as ResourceExhausted,
    ServiceDown as ServiceDown,
    ServiceError as ServiceError,
    SessionFailed as SessionFailed,
    SessionTimedOut as SessionTimedOut,
    SimulationFailed as SimulationFailed,
    Throttled as Throttled,
    TimedOut as TimedOut,
)
from foundation_lab.faults import (
    CacheFlush as CacheFlush,
    CapacityLoss as CapacityLoss,
    ClockSkew as ClockSkew,
    CpuStress as CpuStress,
    Crash as Crash,
    Duplication as Duplication,
    ErrorRate as ErrorRate,
    Hang as Hang,
    Latency as Latency,
    LoadStep as LoadStep,
    LostRequest as LostRequest,
    LostResponse as LostResponse,
    Node as Node,
    Once as Once,
    OnEvent as OnEvent,
    Outage as Outage,
    Partition as Partition,
    Pause as Pause,
    Periodic as Periodic,
    Poisson as Poisson,
    QueueRedrive as QueueRedrive,
    Reset as Reset,
    RollingDeploy as RollingDeploy,
    SlowDown as SlowDown,
    SlowNode as SlowNode,
    Window as Window,
    crash as crash,
    inject as inject,
)
from foundation_lab.recording.aggregates.aggregates import (
    Aggregates as Aggregates,
)
from foundation_lab.recording.recording import (
    Recording as Recording,
)
from foundation_lab.services import (
    AdaptiveLimiter as AdaptiveLimiter,
    AdaptiveThrottle as AdaptiveThrottle,
    AIMDLimit as AIMDLimit,
    Algorithm as Algorithm,
    Autoscaler as Autoscaler,
    Backend as Backend,
    Broker as Broker,
    Bulkhead as Bulkhead,
    Cache as Cache,
    Child as Child,
    CircuitBreaker as CircuitBreaker,
    ClientRateLimiter as ClientRateLimiter,
    ConnectionManager as ConnectionManager,
    ConsistentHash as ConsistentHash,
    Consumer as Consumer,
    CountWindow as CountWindow,
    Cpu as Cpu,
    CustomService as CustomService,
    CycleLimit as CycleLimit,
    EventLoop as EventLoop,
    Fallback as Fallback,
    FixedWindow as FixedWindow,
    Gradient2Limit as Gradient2Limit,
    Health as Health,
    HealthCheck as HealthCheck,
    HealthMonitor as HealthMonitor,
    Hedge as Hedge,
    Io as Io,
    LeakyBucket as LeakyBucket,
    LoadBalancer as LoadBalancer,
    LoadShedder as LoadShedder,
    Maglev as Maglev,
    NetworkLink as NetworkLink,
    OutlierDetector as OutlierDetector,
    PeakEwma as PeakEwma,
    ProcessorSharing as ProcessorSharing,
    Queue as Queue,
    RateLimiter as RateLimiter,
    ReplicaSet as ReplicaSet,
    ResourceManager as ResourceManager,
    Retry as Retry,
    RetryBudget as RetryBudget,
    RetryQuota as RetryQuota,
    ScalingPolicy as ScalingPolicy,
    ScalingRules as ScalingRules,
    Server as Server,
    ServerCall as ServerCall,
    Service as Service,
    SlidingCounter as SlidingCounter,
    SlidingWindow as SlidingWindow,
    Supervisor as Supervisor,
    ThrottleTokens as ThrottleTokens,
    Timeout as Timeout,
    TimeWindow as TimeWindow,
    TokenBucket as TokenBucket,
    VegasLimit as VegasLimit,
    WarmUp as WarmUp,
    WindowBudget as WindowBudget,
    WindowedLimit as WindowedLimit,
    additive_jitter as additive_jitter,
    breaker_presets as breaker_presets,
    custom_backoff as custom_backoff,
    decorrelated_backoff as decorrelated_backoff,
    decorrelated_v2_backoff as decorrelated_v2_backoff,
    desired_replicas as desired_replicas,
    exponential_backoff as exponential_backoff,
    factor_jitter as factor_jitter,
    fibonacci_backoff as fibonacci_backoff,
    fixed_backoff as fixed_backoff,
    invoke as invoke,
    linear_backoff as linear_backoff,
    pipeline as pipeline,
    pool_presets as pool_presets,
    retry_after_or as retry_after_or,
)
from foundation_lab.simulation.engine import (
    Simulation as Simulation,
)
from foundation_lab.simulation.node_clock import (
    NodeClock as NodeClock,
)
from foundation_lab.simulation.resources.disciplines import (
    AdaptiveLifo as AdaptiveLifo,
    EarliestDeadline as EarliestDeadline,
    Fifo as Fifo,
    Lifo as Lifo,
    Priority as Priority,
    Ranked as Ranked,
    Ticket as Ticket,
)
from foundation_lab.simulation.resources.fair import Fair as Fair
from foundation_lab.simulation.resources.fifo_waits import waits_in_queue as waits_in_queue
from foundation_lab.simulation.resources.resources import (
    Container as Container,
    FilterStore as FilterStore,
    PreemptiveResource as PreemptiveResource,
    PriorityResource as PriorityResource,
    PriorityStore as PriorityStore,
    Resource as Resource,
    Store as Store,
)
from foundation_lab.simulation.resources.shedding import (
    CoDel as CoDel,
    ControlledDelay as ControlledDelay,
    DeadlineAware as DeadlineAware,
)
from foundation_lab.simulation.resources.slots import (
    Slots as Slots,
)
from foundation_lab.telemetry import (
    Count as Count,
    Event as Event,
    Flag as Flag,
    Label as Label,
    Measurement as Measurement,
    Ratio as Ratio,
    Seconds as Seconds,
    catalogue as catalogue,
)
from foundation_lab.telemetry.metrics.metric import (
    Counter as Counter,
    Gauge as Gauge,
    Histogram as Histogram,
    Summary as Summary,
)
from foundation_lab.testing.trials.exploration import (
    Exploration as Exploration,
)
from foundation_lab.virtual_runtime.asyncio_loop.executor import (
    Inline as Inline,
    Workers as Workers,
)
from foundation_lab.virtual_runtime.asyncio_loop.loop_factory import (
    LoopFactory as LoopFactory,
)
from foundation_lab.virtual_runtime.threads.patching import (
    virtual_threads as virtual_threads,
)
from foundation_lab.workloads.arrivals import (
    constant_rate as constant_rate,
    counts_per_interval as counts_per_interval,
    piecewise as piecewise,
    poisson as poisson,
    timestamps as timestamps,
)
from foundation_lab.workloads.bursts import (
    bootstrap_arrivals as bootstrap_arrivals,
    on_off as on_off,
    switching as switching,
)
from foundation_lab.workloads.changing_rates import (
    diurnal as diurnal,
    ramp as ramp,
    sinusoidal as sinusoidal,
    spikes as spikes,
    staircase as staircase,
)
from foundation_lab.workloads.closed_loop import (
    ClosedLoop as ClosedLoop,
)
from foundation_lab.workloads.sessions import (
    PageGraph as PageGraph,
    Sessions as Sessions,
)
from foundation_lab.workloads.trace_replay import (
    TraceReplay as TraceReplay,
    from_recording as from_recording,
)
from foundation_lab.workloads.workload import (
    PacedUsers as PacedUsers,
    Workload as Workload,
    request as request,
)

__version__: str
