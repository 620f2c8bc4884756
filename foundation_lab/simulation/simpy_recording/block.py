"""The block in which new resources and processes of SimPy are recorded.

While a block is open, the constructors of SimPy's classes are wrapped, in all threads. Afterwards
the classes are as before. A model goes to the blocks that its thread is working for.
"""

from __future__ import annotations

import math
import sys
import warnings
from collections.abc import Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from functools import partial, wraps
from typing import TYPE_CHECKING, Any, Final

import simpy
from simpy.resources.base import BaseResource

from foundation_lab.errors import DoubtfulRuntimeWarning, warn_without_failing
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.kernel.instant_hooks import next_instant
from foundation_lab.simulation.resources.watching.names import is_of_model
from foundation_lab.simulation.simpy_recording.model_bus import is_cleaning_up, running_environment
from foundation_lab.simulation.simpy_recording.plain_events import EventCallbacks, is_plain_event
from foundation_lab.simulation.simpy_recording.run import NotRecorded, RecordedRun
from foundation_lab.telemetry.application.listeners import MODEL_FINDERS, receiver
from foundation_lab.telemetry.application.ownership import Scope, name_of, scopes
from foundation_lab.telemetry.real_threads import process_lock, this_thread

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.recording.recording import Recording
    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.units.model_time import TimeUnit

KINDS: Final = {simpy.Resource: "resource", simpy.Store: "store", simpy.Container: "container"}


class Recordings(Sequence["Recording"]):
    """A recording for each environment of a block, in the order of their first use.

    Within the block, these are the recordings so far.
    """

    def __init__(
        self,
        name: str,
        seed: int,
        warm_up: float | None,
        row_limit: int | None = None,
        time_unit: TimeUnit | None = None,
    ) -> None:
        self._new_run = partial(
            RecordedRun,
            name=name,
            seed=seed,
            warm_up=warm_up,
            row_limit=row_limit,
            time_unit=time_unit,
        )
        self._time_unit = time_unit
        self._runs: list[RecordedRun] = []
        self._final: list[Recording] | None = None
        self._scope = Scope("simpy")
        self._is_of_a_model = bool(scopes("model"))
        self._is_for_one_model = False
        self._is_awake = True
        self._own_environments: list[int] = []
        self._stranger: str | None = None
        self._stray_event: object = None

    def __len__(self) -> int:
        return len(self._runs if self._final is None else self._final)

    def __getitem__(self, index: Any) -> Any:
        if isinstance(index, slice):
            return [self[place] for place in range(len(self))[index]]
        if not len(self):
            raise IndexError(
                "No SimPy model or application event was recorded. Create and run the model "
                "inside the lab.record() block."
            )
        if self._final is not None:
            return self._final[index]
        from foundation_lab.recording.frames.time_units import with_time_unit  # noqa: PLC0415  (polars is heavy)

        # A nested block, such as that of `lab.run`, may have recorded the model without a unit.
        return with_time_unit(self._runs[index].recording(), self._time_unit)

    def __repr__(self) -> str:
        return repr(list(self))

    def _add(self, run: RecordedRun) -> None:
        """Add a model, from its own thread. A nested block may have found it."""
        self._runs.append(run)

    def _takes(self, env: object) -> bool:  # noqa: ARG002  (for subclasses)
        """Return whether the block records an environment of its threads."""
        return True

    def _give_way(self) -> None:
        """Prepare for a `lab.record` block or a script that begins inside this block."""

    def _wake(self) -> None:
        with _CHANGING:
            self._is_awake = True
            _update_wrappers()

    def _finish_own_runs(self) -> list[RecordedRun]:
        with _CHANGING:
            own = [_RUNS.pop(key) for key in self._own_environments]
            self._own_environments = []
        for run in own:
            run.finish()
        return own

    def _warn_of_stray_event(self) -> None:
        warn_without_failing(
            f"{self._stray_event!r} was not recorded, because no SimPy model was running. "
            "Call telemetry.emit and telemetry.span from inside a SimPy process.",
            NotRecorded,
        )


_BLOCKS: Final[list[Recordings]] = []
"""The open blocks, the innermost last."""

_RUNS: Final[dict[int, RecordedRun]] = {}
"""The run of each environment of the open blocks, by the id of the environment."""

_WRAPPERS: Final = ExitStack()
_CHANGING: Final = process_lock()


def recorded(
    name: str, seed: int, warm_up: float | None, *, is_for_one_model: bool = False
) -> AbstractContextManager[Recordings]:
    """Record the SimPy models that are created in the block; see `foundation_lab.lab.record`.

    If it `is_for_one_model`, it leaves out the models that its helper threads pass to `lab.run`.
    """
    block = Recordings(name, seed, warm_up)
    block._is_for_one_model = is_for_one_model
    return recorded_in(block)


@contextmanager
def recorded_in(block: Recordings) -> Iterator[Recordings]:
    """Like `recorded`, with recordings that exist already."""
    if not block._is_for_one_model:
        for outer in _blocks_of_this_thread():
            outer._give_way()
    with _CHANGING:
        _BLOCKS.append(block)
        _update_wrappers()
    try:
        with block._scope:
            yield block
    finally:
        with _CHANGING:
            _BLOCKS.remove(block)
            _update_wrappers()
        block._finish_own_runs()
        block._final, block._runs = list(block), []
        if block._stranger is not None:
            warn_without_failing(
                f"lab.record() recorded a model from thread {block._stranger!r}, which was not "
                "started in the block. If that is intended, start the thread in the block or use "
                "a ThreadPoolExecutor. Otherwise, run that model with lab.run.",
                DoubtfulRuntimeWarning,
            )
        if block._stray_event is not None:
            block._warn_of_stray_event()


@contextmanager
def resumed(run: RecordedRun) -> Iterator[None]:
    """Let a model whose block has ended emit its spans again, for a look beyond its run."""
    block = Recordings(run.sim.name, run.sim.seed, None)
    block._is_for_one_model = True
    with recorded_in(block):
        with _CHANGING:
            _RUNS[id(run.env)] = run
            block._own_environments.append(id(run.env))
        yield


def is_in_a_plain_model() -> bool:
    """Return whether the caller is a process or callback of a recorded ``simpy.Environment``."""
    run = _RUNS.get(id(running_environment())) if _RUNS else None
    return run is not None and run.sim is not run.env


def _run_of(env: Any) -> RecordedRun | None:
    """Return the run of an environment; ``None`` if it keeps no events."""
    run = _RUNS.get(id(env))
    if run is not None or (isinstance(env, Simulation) and env.keep != "events"):
        return run
    blocks = _blocks_for(env) or _blocks_for_a_stranger()
    if not blocks:
        return None
    run = blocks[-1]._new_run(env)
    with _CHANGING:
        if blocks[-1] not in _BLOCKS:  # another thread has just ended it
            return None
        _RUNS[id(env)] = run
        blocks[-1]._own_environments.append(id(env))
        for block in blocks:
            block._add(run)
            if block._scope not in scopes("simpy"):
                block._stranger = name_of(this_thread())
    return run


def _blocks_for(env: Any) -> list[Recordings]:
    return [block for block in _blocks_of_this_thread() if block._takes(env)]


def _blocks_of_this_thread() -> list[Recordings]:
    current = scopes("simpy")
    blocks = [block for block in _BLOCKS.copy() if block._scope in current]
    if any(each.thread == this_thread() for each in scopes("model")):
        return [b for b in blocks if b._scope.thread == this_thread() or not b._is_for_one_model]
    return blocks


def _blocks_for_a_stranger() -> list[Recordings]:
    """Return the blocks that a model may be meant for, if nothing else claims its thread."""
    return [] if scopes("model") else [each for each in _BLOCKS.copy() if not each._is_of_a_model]


def _bus_for(event: object) -> Telemetry | None:
    """Return the bus of the plain model that is emitting an event, and note any stray event."""
    if not _RUNS or is_cleaning_up():
        return None
    if run := _RUNS.get(id(running_environment())):
        return run.bus()
    for block in [each for each in _BLOCKS if each._scope.thread == this_thread()][-1:]:
        is_first = block._stray_event is None
        if is_first and receiver() is None and any(run.sim is not run.env for run in block._runs):
            block._stray_event = event
    return None


def _update_wrappers() -> None:
    """Have the classes wrapped exactly while a block is awake; the caller holds `_CHANGING`."""
    if not any(block._is_awake for block in _BLOCKS):
        _WRAPPERS.close()
    elif _bus_for not in MODEL_FINDERS:
        _wrap_classes()


def _wrap_classes() -> None:
    MODEL_FINDERS.append(_bus_for)
    _WRAPPERS.callback(MODEL_FINDERS.remove, _bus_for)
    wrappers: list[tuple[type, str, Callable[[Any], Any]]] = [
        *((cls, "__init__", partial(_watching, kind=kind)) for cls, kind in KINDS.items()),
        (BaseResource, "__init__", partial(_watching, kind="other")),
        (simpy.Event, "__init__", _noting_waits),
        (simpy.events.Condition, "__init__", _noting_races),
        (simpy.Process, "__init__", _starting),
        (Simulation, "process", _starting_in_simulation),
        (simpy.Environment, "run", _running),
        (Simulation, "run", _running),
    ]
    for cls, name, wrapper in wrappers:
        original = vars(cls)[name]
        setattr(cls, name, wraps(original)(wrapper(original)))
        _WRAPPERS.callback(setattr, cls, name, original)
    for cls, name in (
        (BaseResource, "_capacity"),
        (simpy.Container, "_level"),
        (simpy.Store, "items"),
    ):
        setattr(cls, name, _Assignments(name))
        _WRAPPERS.callback(delattr, cls, name)


def _watching(construct: Callable[..., None], kind: str) -> Callable[..., None]:
    def constructor(resource: Any, *arguments: Any, **options: Any) -> None:
        construct(resource, *arguments, **options)
        is_incomplete = kind == "other" and isinstance(resource, tuple(KINDS))
        has_clock = hasattr(resource._env, "_now")  # a model may give None, and no environment
        if has_clock and not is_incomplete and (run := _run_of(resource._env)):
            run.watch(resource, kind)

    return constructor


def _noting_waits(construct: Callable[..., None]) -> Callable[..., None]:
    def constructor(event: Any, env: Any) -> None:
        construct(event, env)
        is_plain = is_plain_event(event.__class__) and not isinstance(env, Simulation)
        if is_plain and hasattr(env, "_active_proc"):
            event.callbacks = EventCallbacks(env, _RUNS.get)

    return constructor


def _noting_races(construct: Callable[..., None]) -> Callable[..., None]:
    def constructor(condition: Any, *arguments: Any, **options: Any) -> None:
        construct(condition, *arguments, **options)
        if run := _RUNS.get(id(condition.env)):
            run.races.condition_created(condition)

    return constructor


def _starting(construct: Callable[..., None]) -> Callable[..., None]:
    def constructor(process: Any, env: Any, generator: Any) -> None:
        construct(process, env, generator)
        if run := _RUNS.get(id(env)) or _run_of(env):
            try:
                name, function = generator.__name__, generator.__qualname__
            except AttributeError:  # an object with the methods of a generator
                name = function = type(generator).__name__
            run.process_started(process, name, function)

    return constructor


def _starting_in_simulation(start: Callable[..., Any]) -> Callable[..., Any]:
    def process(sim: Simulation, generator: Any, **options: Any) -> Any:
        started = start(sim, generator, **options)
        # The processes of services and workloads have events of their own.
        if is_of_model(sys._getframe(1).f_code) and (run := _run_of(sim)):
            name = started.name
            is_default = name == getattr(generator, "__name__", None)
            run.process_started(started, name, generator.__qualname__ if is_default else name)
        return started

    return process


def _running(run_model: Callable[..., Any]) -> Callable[..., Any]:
    def run(env: Any, *arguments: Any, **options: Any) -> Any:
        has_end = bool(arguments) or "until" in options
        if id(env) not in _RUNS and _is_clock_of_tests(env, has_end=has_end):
            return run_model(env, *arguments, **options)
        if id(env) not in _RUNS and _blocks_for(env) and _has_parts_to_record(env):
            message = (
                "The resources and processes of this environment are not recorded, because they "
                "were created before lab.record(). Create the model inside the block."
            )
            warnings.warn(message, NotRecorded, stacklevel=2)
        recorder = _run_of(env)
        if recorder is None:
            return run_model(env, *arguments, **options)
        recorder.begin()
        try:
            return run_model(env, *arguments, **options)
        except BaseException as error:
            recorder.fail(error)
            raise

    return run


def _is_clock_of_tests(env: Any, *, has_end: bool) -> bool:
    """Return whether a run is no model's: it is that of ``--lab-virtual``, or of an idle check."""
    if not isinstance(env, Simulation) or env.components:
        return False
    if (poller := env.coroutine_runner.poller) is not None and poller.is_of_a_suite:
        return True
    is_checked = env.telemetry.catch_up is not None
    return is_checked and not has_end and next_instant(env) == math.inf


def _has_parts_to_record(env: Any) -> bool:
    if not isinstance(env, Simulation):
        return any(entry[-1].callbacks for entry in env._queue)
    codes = (getattr(process.generator, "gi_code", None) for process in env.living())
    return env.keep == "events" and any(code and is_of_model(code) for code in codes)


class _Assignments:
    """Notices that a model assigns an attribute. It has no `__get__`, so reading stays fast."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __set__(self, resource: Any, value: Any) -> None:
        is_of_simpy = self._name == "_level" and sys._getframe(1).f_code.co_name.startswith("_do_")
        run = _RUNS.get(id(vars(resource).get("_env")))
        if run is None or is_of_simpy:
            vars(resource)[self._name] = value
        else:
            run.assign(resource, self._name, value)
