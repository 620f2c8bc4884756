"""The parts of Python and of libraries that are known to have no effect outside their arguments.

Whatever is not listed here counts as having one, including all that a later version adds. Printing,
logging and the global random generators count as pure, because `quiet` and `seeded` contain them.
"""

# ruff: noqa: TID251  (NumPy's generators are only listed)
from __future__ import annotations

import builtins
from functools import lru_cache
from importlib import import_module
from typing import Final, NamedTuple

import numpy as np

from foundation_lab._user_code.own_code import PRODUCT

_WHOLE_MODULES: Final = """
    __future__ abc array base64 binascii bisect blake2 cmath collections contextvars copy
    dataclasses datetime enum fractions functools hashlib heapq ipaddress itertools json math md5
    numbers operator pprint queue random re reprlib sha1 sha2 sha256 sha3 statistics string
    struct textwrap types typing typing_extensions unicodedata weakrefset zlib zoneinfo
    annotated_types attr attrs msgspec pydantic pydantic_core simpy
    numpy.dtypes numpy.fft numpy.linalg numpy.polynomial
    scipy.integrate scipy.interpolate scipy.linalg scipy.optimize scipy.stats
"""

_PACKAGES_OF_OURS: Final = """
    _core _interface agents alerting distributions errors faults prose services simulation
    telemetry testing units workloads
    experiments.explain experiments.fault_sweep experiments.harness.unasked_runs.copies
    recording.manifest.schema recording.metrics recording.objectives scenario
    virtual_runtime.asyncio_loop virtual_runtime.clocks virtual_runtime.network
    virtual_runtime.patching virtual_runtime.real_io virtual_runtime.real_threads
    virtual_runtime.tasks
"""

_EXCEPTIONS_OF_OURS: Final = """
    agents.model_server alerting.backtest alerting.on_servers telemetry.application.forwarding
    testing.plugin testing.pytest_runs testing.races virtual_runtime.asyncio_loop.loop_factory
"""

_NAMES: Final = {
    "argparse": "Namespace",
    "asyncio": """
        ALL_COMPLETED Barrier BoundedSemaphore BrokenBarrierError CancelledError Condition Event
        Future FutureIter Handle InvalidStateError LifoQueue Lock PriorityQueue Queue QueueEmpty
        QueueFull Semaphore Task TaskGroup TaskStepMethWrapper Timeout TimeoutError TimerHandle
        all_tasks as_completed create_task current_task ensure_future gather get_event_loop
        get_running_loop iscoroutine iscoroutinefunction isfuture shield sleep timeout timeout_at
        wait wait_for
    """,
    "builtins": """
        abs aiter all anext any ascii bin bool bytearray bytes callable chr classmethod complex
        delattr dict dir divmod enumerate filter float format frozenset getattr hasattr hash hex id
        int isinstance issubclass iter len list locals map max min next object oct ord pow print
        property range repr reversed round set setattr slice sorted staticmethod str sum super tuple
        type vars zip Ellipsis NotImplemented
    """,
    "contextlib": """
        AbstractAsyncContextManager AbstractContextManager AsyncExitStack ContextDecorator ExitStack
        aclosing asynccontextmanager closing contextmanager nullcontext suppress
    """,
    "decimal": "Decimal DecimalException InvalidOperation",
    "inspect": "Parameter Signature isawaitable iscoroutine isgenerator isgeneratorfunction",
    "io": "BytesIO StringIO",
    "logging": """
        Logger LoggerAdapter RootLogger critical debug error exception getLogger info log warning
    """,
    "numpy": """
        all allclose amax amin any append arange argmax argmin argpartition argsort argwhere around
        array array_equal array_split asarray atleast_1d average bincount bool bool_ clip
        column_stack concatenate convolve copy corrcoef count_nonzero cov cumprod cumsum delete diag
        diff digitize dot dtype empty empty_like errstate eye finfo flatnonzero flip float32 float64
        floating fromiter full full_like geomspace histogram hstack iinfo insert int8 int16 int32
        int64 integer interp isclose isin isscalar linspace logspace max mean median min nan_to_num
        nanmax nanmean nanmedian nanmin nanpercentile nanquantile nanstd nansum ndarray nonzero ones
        ones_like outer partition percentile polyfit polyval prod ptp quantile ravel repeat reshape
        roll round searchsorted select setdiff1d size sort stack std sum take tile transpose uint8
        uint16 uint32 uint64 unique var vectorize vstack where zeros zeros_like
    """,
    "numpy.random": f"""
        Generator MT19937 PCG64 PCG64DXSM Philox RandomState SFC64 SeedSequence default_rng
        {" ".join(dir(np.random.RandomState))}
    """,
    "os": "getenv",
    "pathlib": "Path PosixPath PurePath PurePosixPath PureWindowsPath WindowsPath",
    "scipy._lib.array_api_compat": "asarray",
    "thread": "RLock allocate_lock lock",
    "threading": "Condition Event Lock RLock",
    "time": """
        gmtime localtime mktime monotonic monotonic_ns perf_counter perf_counter_ns process_time
        sleep strftime strptime struct_time time time_ns
    """,
    "uuid": "NAMESPACE_DNS NAMESPACE_URL SafeUUID UUID uuid3 uuid4 uuid5",
    "warnings": "warn",
    "weakref": "ReferenceType WeakKeyDictionary WeakSet WeakValueDictionary KeyedRef ref",
    f"{PRODUCT}.experiments.harness.unasked_runs.permission": "repeatable",
    f"{PRODUCT}.lab.building": "build",
}

_PURE: Final[dict[str, frozenset[str] | None]] = {
    **dict.fromkeys(_WHOLE_MODULES.split()),
    **dict.fromkeys(f"{PRODUCT}.{name}" for name in _PACKAGES_OF_OURS.split()),
    **{f"{PRODUCT}.{name}": frozenset() for name in _EXCEPTIONS_OF_OURS.split()},
    **{module: frozenset(names.split()) for module, names in _NAMES.items()},
}
"""The pure names of a module and its submodules, or ``None`` for all. The longest match counts."""

PURE_PATHS: Final = (("sys", "stdout"), ("sys", "stderr"), ("os", "environ", "get"))
"""These are pure only if they are looked up on each use, since `quiet` replaces the streams."""

REFLECTION: Final = frozenset({"__builtins__", "__globals__", "__subclasses__", "f_globals"})
"""Attributes of Python's own objects that lead to code which nothing names."""


class _Mixed(NamedTuple):
    """A class of which only some attributes are pure.

    Attributes:
        signs: The packages and attributes through which a model may get an instance.
    """

    module: str
    name: str
    signs: str
    pure: str


_MIXED: Final = (
    _Mixed(
        "numpy",
        "ndarray",
        "numpy scipy",
        """
        T all any argmax argmin argpartition argsort astype base choose clip compress conj conjugate
        copy cumprod cumsum data device diagonal dot dtype fill flags flat flatten imag item
        itemsize max mean min nbytes ndim nonzero partition prod put ravel real repeat reshape round
        searchsorted shape size sort squeeze std sum swapaxes take tobytes tolist trace transpose
        var view
        """,
    ),
    _Mixed(
        "logging",
        "RootLogger",
        "logging",
        """
        critical debug error exception fatal filter getChild getEffectiveLevel handle info
        isEnabledFor log warn warning
        """,
    ),
    _Mixed(
        "asyncio",
        "AbstractEventLoop",
        "asyncio event_loop get_loop",
        """
        call_at call_later call_soon close create_future create_task get_debug is_closed is_running
        run_until_complete set_exception_handler stop time
        """,
    ),
    _Mixed(
        "pathlib",
        "Path",
        "pathlib",
        "anchor joinpath name parent parents parts root stem suffix with_name with_suffix",
    ),
    _Mixed(f"{PRODUCT}.recording.recording", "Recording", "recording", "counts digest horizon"),
    _Mixed(f"{PRODUCT}.recording.aggregates.aggregates", "Aggregates", "aggregates", "counts"),
)

_SETTINGS_OF_LOGGERS: Final = frozenset({"disabled", "filters", "handlers", "propagate"})
"""These are attributes of instances, so `dir` of the class lacks them."""


@lru_cache(maxsize=4096)
def is_pure(module: str, name: str) -> bool:
    """Return whether a function, a class or a submodule of a library is known to be pure."""
    path = [*module.removeprefix("_" if module != "__future__" else "").split("."), name]
    if path[0] == "builtins" and _is_exception(getattr(builtins, name, None)):
        return True
    if ".".join(path) in _PURE:
        return _PURE[".".join(path)] != frozenset()
    for length in range(len(path) - 1, 0, -1):
        if (key := ".".join(path[:length])) in _PURE:
            names = _PURE[key]
            return names is None or name in names
    return False


def is_wholly_pure(module: str) -> bool:
    """Return whether all names of a library's module are pure."""
    return is_pure(module, "any name")


def impure_attributes(
    attributes: set[str], assigned: set[str] | None, packages: set[str]
) -> set[str]:
    """Return the attributes that would have an outside effect on some object that a model may get.

    Code does not show the class of `x` in ``x.tofile(path)``. So if a model uses NumPy at all, it
    may name no attribute of an array but the pure ones, on whatever object.

    `assigned` has the attributes that code sets, or is ``None`` if that may be any.
    """
    found = attributes & REFLECTION
    for mixed in _MIXED:
        if not (packages | attributes).isdisjoint(mixed.signs.split()):
            found |= attributes & _impure_attributes_of(mixed)
    if "logging" in packages:
        found |= attributes & _SETTINGS_OF_LOGGERS
        found |= attributes & {"level"} & (attributes if assigned is None else assigned)
    return found


@lru_cache
def _impure_attributes_of(mixed: _Mixed) -> frozenset[str]:
    names = dir(getattr(import_module(mixed.module), mixed.name))
    return frozenset(name for name in names if not name.startswith("_")) - {*mixed.pure.split()}


def _is_exception(value: object) -> bool:
    return isinstance(value, type) and issubclass(value, BaseException)
