# The public names, each with the module that defines it. They are loaded when they are first used.

from foundation_lab.services import (
    async_operation as async_operation,
    breaker_presets as breaker_presets,
    pool_presets as pool_presets,
)
from foundation_lab.services.backend.backend import Backend as Backend
from foundation_lab.services.backend.event_loop import Cpu as Cpu, EventLoop as EventLoop, Io as Io
from foundation_lab.services.backend.processor_sharing import ProcessorSharing as ProcessorSharing
from foundation_lab.services.backend.warm_up import WarmUp as WarmUp
from foundation_lab.services.cache import Cache as Cache
from foundation_lab.services.circuit_breaker.circuit_breaker import CircuitBreaker as CircuitBreaker
from foundation_lab.services.circuit_breaker.opening import (
    Consecutive as Consecutive,
    CountWindow as CountWindow,
    Opening as Opening,
    TimeWindow as TimeWindow,
    retry_after_or as retry_after_or,
)
from foundation_lab.services.circuit_breaker.state_machine import State as State
from foundation_lab.services.connection_pool.connection import Connection as Connection
from foundation_lab.services.connection_pool.connection_manager import (
    ConnectionManager as ConnectionManager,
)
from foundation_lab.services.custom_service import CustomService as CustomService
from foundation_lab.services.fallback import Fallback as Fallback
from foundation_lab.services.health_check import HealthCheck as HealthCheck
from foundation_lab.services.health_monitor import HealthMonitor as HealthMonitor
from foundation_lab.services.hedge import Hedge as Hedge
from foundation_lab.services.limiters.adaptive_limiter import AdaptiveLimiter as AdaptiveLimiter
from foundation_lab.services.limiters.bulkhead import Bulkhead as Bulkhead
from foundation_lab.services.limiters.limits import (
    AIMDLimit as AIMDLimit,
    Gradient2Limit as Gradient2Limit,
    VegasLimit as VegasLimit,
)
from foundation_lab.services.limiters.load_shedder import LoadShedder as LoadShedder
from foundation_lab.services.limiters.windowed_limit import WindowedLimit as WindowedLimit
from foundation_lab.services.load_balancer.algorithm import Algorithm as Algorithm
from foundation_lab.services.load_balancer.hashing import (
    ConsistentHash as ConsistentHash,
    Maglev as Maglev,
)
from foundation_lab.services.load_balancer.load_balancer import LoadBalancer as LoadBalancer
from foundation_lab.services.load_balancer.outlier_detector import (
    OutlierDetector as OutlierDetector,
)
from foundation_lab.services.load_balancer.peak_ewma import PeakEwma as PeakEwma
from foundation_lab.services.network_link import NetworkLink as NetworkLink
from foundation_lab.services.policy import Pipeline as Pipeline, pipeline as pipeline
from foundation_lab.services.queue.broker import Broker as Broker
from foundation_lab.services.queue.consumer import Consumer as Consumer
from foundation_lab.services.queue.dead_letters import Redrive as Redrive
from foundation_lab.services.queue.message import Delivery as Delivery, QueueMessage as QueueMessage
from foundation_lab.services.queue.queue import Queue as Queue
from foundation_lab.services.rate_limiter.client_rate import (
    ClientRate as ClientRate,
    CubicRate as CubicRate,
    FillingBucket as FillingBucket,
    RateMeter as RateMeter,
)
from foundation_lab.services.rate_limiter.client_rate_limiter import (
    ClientRateLimiter as ClientRateLimiter,
)
from foundation_lab.services.rate_limiter.cycle_limit import CycleLimit as CycleLimit
from foundation_lab.services.rate_limiter.limits import (
    FixedWindow as FixedWindow,
    LeakyBucket as LeakyBucket,
    SlidingCounter as SlidingCounter,
    SlidingWindow as SlidingWindow,
    TokenBucket as TokenBucket,
)
from foundation_lab.services.rate_limiter.rate_limiter import RateLimiter as RateLimiter
from foundation_lab.services.replica_set.autoscaler import (
    Autoscaler as Autoscaler,
    desired_replicas as desired_replicas,
)
from foundation_lab.services.replica_set.replica_set import ReplicaSet as ReplicaSet
from foundation_lab.services.replica_set.scaling_rules import (
    ScalingPolicy as ScalingPolicy,
    ScalingRules as ScalingRules,
)
from foundation_lab.services.resource_manager import ResourceManager as ResourceManager
from foundation_lab.services.retry.backoff import (
    custom_backoff as custom_backoff,
    decorrelated_backoff as decorrelated_backoff,
    decorrelated_v2_backoff as decorrelated_v2_backoff,
    exponential_backoff as exponential_backoff,
    fibonacci_backoff as fibonacci_backoff,
    fixed_backoff as fixed_backoff,
    linear_backoff as linear_backoff,
)
from foundation_lab.services.retry.budget import (
    AdaptiveThrottle as AdaptiveThrottle,
    RetryBudget as RetryBudget,
    RetryQuota as RetryQuota,
    ThrottleTokens as ThrottleTokens,
    WindowBudget as WindowBudget,
)
from foundation_lab.services.retry.jitter import (
    additive_jitter as additive_jitter,
    factor_jitter as factor_jitter,
)
from foundation_lab.services.retry.retry import Retry as Retry
from foundation_lab.services.server.call import ServerCall as ServerCall
from foundation_lab.services.server.server import Server as Server
from foundation_lab.services.service import Health as Health, Service as Service
from foundation_lab.services.supervisor.children import Child as Child
from foundation_lab.services.supervisor.supervisor import Supervisor as Supervisor
from foundation_lab.services.timeout import Timeout as Timeout
from foundation_lab.simulation.calls.invocation import invoke as invoke, outcome_of as outcome_of
