"""Tells a model that sets its own random seed from one that has no randomness.

Each run watches the random generators that the model may use: the global ones, and those that it
creates or seeds. The final states of those from which it has drawn identify its random numbers.
"""

# ruff: noqa: TID251  (models use the global generators)
from __future__ import annotations

import gc
import random
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from contextvars import ContextVar
from types import FrameType
from typing import Any, Final, TypeAlias
from zlib import crc32

import numpy as np

from foundation_lab.simulation.parallel_runs.turns import replaced
from foundation_lab.simulation.resources.watching.names import is_of_model

_Generator: TypeAlias = "random.Random | np.random.RandomState | np.random.BitGenerator"

_SOURCES: Final[ContextVar[list[int] | None]] = ContextVar("sources_of_chance", default=None)
_WATCHED: Final[ContextVar[list[_Generator] | None]] = ContextVar("generators", default=None)

_MOST_WATCHED: Final = 50
"""A model may create a generator for each customer; the first ones show how it seeds them."""


@contextmanager
def sources_of_chance() -> Iterator[list[int]]:
    """Collect checksums that identify the random numbers of the models that run inside.

    They differ from seed to seed, unless the model sets a seed of its own. A model without
    randomness has none. That tells the two apart, although all runs of either are equal.
    """
    sources: list[int] = []
    token = _SOURCES.set(sources)
    try:
        yield sources
    finally:
        _SOURCES.reset(token)


@contextmanager
def noting_sources(function: object) -> Iterator[None]:
    """Note the final state of each generator from which a model function draws in the block."""
    if (sources := _SOURCES.get()) is None:
        yield
        return
    watched: list[_Generator] = []
    before = _global_states()
    with ExitStack() as stack:
        stack.callback(_WATCHED.reset, _WATCHED.set(watched))
        stack.enter_context(_watching_new_bit_generators(watched))
        for variable in list(getattr(function, "__globals__", {}).values()):
            if type(variable) is np.random.RandomState:
                stack.enter_context(_watching_if_reseeded(variable, watched))
        yield
    # A state is compared, because `from random import seed` would escape a replaced function.
    states = [new for old, new in zip(before, _global_states(), strict=True) if new != old]
    states += map(_state_of, watched)
    sources += (crc32(repr(state).encode()) for state in states if state is not None)


@contextmanager
def continuing(states: list[Any]) -> Iterator[None]:
    """Start the global generators where an earlier such block left them, and note their states."""
    if states:
        random.setstate(states[0])
        np.random.set_state(states[1])  # noqa: NPY002
    yield
    states[:] = random.getstate(), np.random.get_state()  # noqa: NPY002


def note_seeding(generator: random.Random) -> None:
    """Watch a generator of `random` that is being given a seed."""
    watched = _WATCHED.get()
    if watched is not None and _is_wanted(watched, sys._getframe(2)):  # beyond the replaced method
        watched.append(generator)


@contextmanager
def _watching_new_bit_generators(watched: list[_Generator]) -> Iterator[None]:
    """Watch the bit generators, one of which is inside each of numpy's and scipy's generators.

    Their constructor is compiled, but it calls a Python name to make its lock. At that moment, the
    new object is the only bit generator without a lock, and among the youngest of all objects.
    """
    module = np.random.bit_generator
    name = next((name for name in ("RLock", "Lock") if hasattr(module, name)), None)
    if name is None:  # these are not public
        yield
        return
    plain_lock = getattr(module, name)

    def lock() -> object:
        if _WATCHED.get() is watched and _is_wanted(watched, sys._getframe(1)):
            for each in (each for age in range(3) for each in reversed(gc.get_objects(age))):
                if issubclass(type(each), np.random.BitGenerator) and each.lock is None:
                    watched.append(each)
                    break
        return plain_lock()

    with replaced(module, name, lock):
        yield


@contextmanager
def _watching_if_reseeded(
    generator: np.random.RandomState, watched: list[_Generator]
) -> Iterator[None]:
    """Watch a generator that outlives the run, if the model seeds it.

    It would then end in the state in which the previous run left it, as if it were unused. So its
    spare normal number gets a mark that affects no draw, and that seeding erases.
    """
    before: Any = generator.get_state(legacy=False)
    key, mark = ("has_gauss", 2) if before["has_gauss"] else ("gauss", 1.0)
    generator.set_state(before | {key: mark})
    try:
        yield
    finally:
        after: Any = generator.get_state(legacy=False)
        if after[key] == mark:
            generator.set_state(after | {key: before[key]})
        else:
            watched.append(generator)


def _is_wanted(watched: list[_Generator], frame: FrameType | None) -> bool:
    """Return whether the model made a call; not we, and not an import, which happens only once."""
    while frame and frame.f_globals.get("__name__") == "random":
        frame = frame.f_back
    if len(watched) >= _MOST_WATCHED or not (frame and is_of_model(frame.f_code)):
        return False
    while frame and is_of_model(frame.f_code):
        if frame.f_code.co_filename.startswith("<frozen importlib"):
            return False
        frame = frame.f_back
    return True


def _global_states() -> list[object]:
    of_numpy = np.random.get_bit_generator()  # type: ignore[attr-defined]  # not in its stubs
    return [_unless_fresh(random.getstate()[1]), _state_of(of_numpy)]


def _state_of(generator: _Generator) -> object:
    """Return the state of a generator, or ``None`` if it has not been used since it was seeded."""
    if isinstance(generator, random.Random):
        return _unless_fresh(random.Random.getstate(generator)[1])
    if isinstance(generator, np.random.RandomState):
        generator = generator._bit_generator
    kind, seeds = type(generator), generator.seed_seq
    if isinstance(seeds, np.random.SeedSequence) and kind.__module__.startswith("numpy."):
        state = _as_lists(generator.state)
        return None if state == _as_lists(kind(seeds).state) else state
    if kind is np.random.MT19937:  # `RandomState` seeds it without a sequence
        words, position = generator.state["state"].values()
        return _unless_fresh(words[:2].tolist()) and [*words.tolist(), position]
    return None  # its class is unknown, or its constructor has failed and left no state to read


def _as_lists(state: Any) -> Any:
    if isinstance(state, dict):
        return [_as_lists(each) for each in state.values()]
    return np.asarray(state).tolist()


def _unless_fresh(words: Sequence[int]) -> Sequence[int] | None:
    """Return the state of a Mersenne Twister if it has been used since it was seeded.

    Its first draw scrambles the words, in which both ways of seeding leave a pattern.
    """
    first, second = words[:2]
    is_fresh = first == 2**31 or second == (1812433253 * (first ^ first >> 30) + 1) % 2**32
    return None if is_fresh else words
