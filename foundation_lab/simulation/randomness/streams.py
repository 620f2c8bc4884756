"""Seeded random streams, one for each name.

A stream depends only on the seed and its name: adding a component, or drawing more often in one
stream, does not change the others.
"""

from __future__ import annotations

import hashlib
import os
import random
import struct
import sys
import uuid
from _random import Random as MersenneTwister
from array import array
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from itertools import islice
from numbers import Integral
from threading import get_ident
from typing import Any, Final

import msgspec

from foundation_lab.simulation.parallel_runs.turns import RESEEDERS, private, replaced, turn
from foundation_lab.telemetry.application.listeners import may_be_awaited
from foundation_lab.telemetry.application.ownership import Scope, scopes

_TELEMETRY: Final = (
    "agents.tracing.processors",
    "opentelemetry.sdk.trace.id_generator",
    "opentelemetry.exporter.otlp.common.http",
    "opentelemetry.exporter.otlp.proto.http.trace_exporter",
    "opentelemetry.exporter.otlp.proto.grpc.exporter",
)
"""Modules whose draws depend on earlier runs and on real servers; they would shift all others."""

SEED_BITS: Final = 128
_STANDARD_LIBRARY: Final = os.path.dirname(random.__file__) + os.sep  # noqa: PTH120  (pathlib is slow to import)
_MODELS: Final[list[tuple[Scope, Streams]]] = []
"""The open blocks of `Streams.for_model` in all threads, each with the scope of its turn."""

_EMPTY_HASH: Final = hashlib.blake2b(digest_size=SEED_BITS // 8)
"""A copy of it is cheaper than a new hash, and a network seeds streams for each of its links."""


class Streams:
    """The random streams of one seed."""

    def __init__(self, seed: int) -> None:
        if isinstance(seed, bool) or not isinstance(seed, Integral):
            raise TypeError(f"seed={seed!r} is invalid. Expected an integer.")
        self.seed: int = int(seed)
        self._streams: dict[str, random.Random] = {}
        self._shared_state: Any = None
        self._is_shared: bool = False

    def __call__(self, name: str) -> random.Random:
        """Return the stream called `name`, always the same object."""
        stream = self._streams.get(name)
        if stream is None:
            stream = self._streams[name] = random.Random(stream_seed(self.seed, name))
        return stream

    def new(self, name: str) -> random.Random:
        """Return a new generator in the initial state of the stream called `name`.

        It is not kept: for models with so many streams that their generators would fill the memory.
        """
        return random.Random(stream_seed(self.seed, name))

    @contextmanager
    def shared(self) -> Iterator[None]:
        """Make `uuid.uuid4` and the functions of `random` depend on the seed, for libraries.

        The next block continues the sequences. Afterwards the functions continue as before. If the
        program has seeded those of `random` itself, these are not changed. Exporters of telemetry
        that are already imported draw from a stream of their own.
        """
        with self.shared_ids(), self.shared_random():
            yield

    @contextmanager
    def shared_ids(self) -> Iterator[None]:
        """Seed `uuid.uuid4` and the exporters of telemetry; see `shared`."""
        with _OS_OF_UUID.seeded(self("uuid4")), ExitStack() as block:
            for module in filter(None, map(sys.modules.get, _TELEMETRY)):
                if "random" in vars(module):
                    block.enter_context(replaced(module, "random", self("telemetry_exporters")))
            yield

    @contextmanager
    def restarted_random(self) -> Iterator[None]:
        """Restart the sequence of `shared` in the block, even if the program has set a seed."""
        outer = random.getstate()
        random.setstate(self.new("random").getstate())
        try:
            yield
        finally:
            random.setstate(outer)

    @contextmanager
    def shared_random(self) -> Iterator[None]:
        """Seed the functions of `random`; see `shared`."""
        with turn():
            if self._is_shared or _SEQUENCES[-1].is_reseeded(random.getstate()):
                yield
                return
            with _random_from(self._shared_state or self.new("random").getstate()):
                self._is_shared = True
                try:
                    yield
                finally:
                    self._is_shared = False
                    self._shared_state = random.getstate()

    @contextmanager
    def for_model(
        self, on_seed: Callable[[random.Random], None] = lambda _: None
    ) -> Iterator[None]:
        """Seed the functions of `random`, and generators that are created without a seed.

        Unlike `shared`, it also replaces a seed that the program has set before the block. A
        simulation in the block still gives libraries its own stream. `on_seed` gets each
        generator that is given a seed.
        """

        def seed(generator: random.Random, a: Any = None, version: int = 2) -> None:
            if a is not None:
                on_seed(generator)
            plain_seed(generator, self.entropy(SEED_BITS) if a is None else a, version)

        with turn(is_a_run=False) as own, _random_from(self.new("model.random").getstate()):
            plain_seed = random.Random.seed
            _MODELS.append((own.scope, self))
            try:
                with replaced(random.Random, "seed", seed):
                    yield
            finally:
                _MODELS.remove((own.scope, self))

    def entropy(self, bits: int) -> int:
        """Return the seed for a generator that the calling code creates without one.

        Each installed module has a stream of its own, so that a generator which it creates only
        once in a process does not shift the model's. The standard library, which names temporary
        files with such a generator, gets the entropy of the system, as do unrelated threads.
        """
        frame = sys._getframe(1)
        while frame.f_back and frame.f_globals.get("__name__") in {__name__, "random"}:
            frame = frame.f_back
        module, file = frame.f_globals.get("__name__"), frame.f_code.co_filename
        is_installed = "site-packages" in file or "dist-packages" in file
        is_standard = not is_installed and file.startswith(_STANDARD_LIBRARY)
        # A thread that the model may be waiting for counts as its own, with a warning.
        if is_standard or not (self in _models_of_this_thread() or may_be_awaited()):
            return random.SystemRandom().getrandbits(bits)
        return self(f"model.entropy.{module}" if is_installed else "model.entropy").getrandbits(
            bits
        )


def model_seed() -> int:
    """Return the seed of this thread's innermost block of `Streams.for_model`; 0 outside of any."""
    models = _models_of_this_thread()
    return models[-1].seed if models else 0


def _models_of_this_thread() -> list[Streams]:
    current = scopes("turn")
    return [streams for scope, streams in _MODELS.copy() if scope in current]


def stream_seed(seed: int, name: str) -> int:
    """Return the seed of one stream: 128 bits of BLAKE2b over seed and name."""
    hashed = _EMPTY_HASH.copy()
    hashed.update(f"{seed}\0{name}".encode())
    return int.from_bytes(hashed.digest())


# -- Small streams ---------------------------------------------------------------------------------


_FEW_NUMBERS: Final = 4
"""The numbers that a small stream keeps at first; they take less memory than the rest of it."""

MOST_KEPT_NUMBERS: Final = 64
"""The numbers that it keeps after those, in a fifth of the memory of a generator."""

_FLOAT: Final = struct.Struct("d")
_Generator = random.Random  # within the class, `random` is its method


class SmallStream(msgspec.Struct, gc=False, eq=False):
    """Gives the numbers of the generator with a seed, but keeps only the first few.

    A generator needs 2.5 kB, and in a large network most links carry only a few messages. It is
    made when the first numbers are used up, or for a method that needs more than `random`.

    Attributes:
        drawn: How many numbers `random` has returned or skipped.
    """

    _seed: int
    _first: bytes = b""
    _generator: _Generator | None = None
    drawn: int = 0
    gauss_next: float | None = None

    # The distributions of this package call these, which need only `random` and `gauss_next`.
    gauss = random.Random.gauss
    gammavariate = random.Random.gammavariate

    def random(self, skipped: int = 0) -> float:
        """Return the next number from 0 to 1, after leaving out `skipped` of them."""
        place = self.drawn + skipped
        if self._generator is None and place < MOST_KEPT_NUMBERS:
            offset = place * _FLOAT.size
            if offset >= len(self._first):
                count = _FEW_NUMBERS if place < _FEW_NUMBERS else MOST_KEPT_NUMBERS
                self._first = first_numbers(self._seed, count)
            self.drawn = place + 1
            return _FLOAT.unpack_from(self._first, offset)[0]  # type: ignore[no-any-return]
        generator = self._generator or self.as_generator()
        if skipped:
            _skip(generator, skipped)
        self.drawn = place + 1
        return generator.random()

    def as_generator(self) -> _Generator:
        """Return the generator that continues the stream."""
        if self._generator is None:
            self._generator, self._first = random.Random(self._seed), b""
            _skip(self._generator, self.drawn)
        self._generator.gauss_next = self.gauss_next  # type: ignore[attr-defined]
        return self._generator


def _method_of_generator(name: str) -> property:
    return property(lambda stream: getattr(stream.as_generator(), name))


# The other methods, for the distributions of users. `__getattr__` would slow every attribute.
for _name in dir(random.Random):
    if not _name.startswith("_") and not hasattr(SmallStream, _name):
        setattr(SmallStream, _name, _method_of_generator(_name))


def first_numbers(seed: int, count: int) -> bytes:
    """Return the first results of ``random.Random(seed).random()``, as packed floats."""
    # The base class of `random.Random` skips the `seed` in Python, which `for_model` wraps again.
    draws = iter(MersenneTwister(seed).random, None)
    return array("d", islice(draws, count)).tobytes()


def _skip(generator: random.Random, count: int) -> None:
    generator.getrandbits(64 * count)  # `random` uses 64 bits each time


# -- The generator of `random` ---------------------------------------------------------------------


BLOCK: Final = 32 * 624
"""Random bits that the Mersenne Twister makes at once; between blocks, its state is constant."""


class _Unseeded:
    """The sequence of the functions of `random` as long as no program seeds them.

    Python seeds them at its start, and does not show whether a program did so later. Their state is
    therefore compared with the next blocks of the original sequence.
    """

    most_blocks = 500  # 300,000 numbers between two simulations; more count as a new seed

    def __init__(self, state: Any) -> None:
        self.restart(state)

    def restart(self, state: Any) -> None:
        """Begin again with a state that no program has chosen."""
        self._state = state
        self._following: set[int] | None = None  # hashes of all next blocks, once they are known

    def is_reseeded(self, state: Any) -> bool:
        """Return whether a state of `random` does not follow from the original one."""
        if state[1][:-1] == self._state[1][:-1]:
            return False
        wanted = hash(_next_blocks(state).getrandbits(BLOCK))
        if self._following is None:
            original, self._following = _next_blocks(self._state), set()
            while wanted not in self._following and len(self._following) < self.most_blocks:
                self._following.add(hash(original.getrandbits(BLOCK)))
        if wanted not in self._following:
            return True
        self.restart(state)
        return False


def _next_blocks(state: Any) -> random.Random:
    """Return a generator that begins with the block after that of a state."""
    version, words, _ = state
    generator = random.Random(0)
    generator.setstate((version, (*words[:-1], 624), None))
    return generator


_SEQUENCES: Final = [_Unseeded(random.getstate())]
"""Python's own sequence, then that of each active block of `Streams.shared`."""


@contextmanager
def _random_from(state: Any) -> Iterator[None]:
    """Start the functions of `random` from a state in the block."""

    def write(saved: tuple[Any, list[_Unseeded]]) -> None:
        random.setstate(saved[0])
        _SEQUENCES[:] = saved[1]

    with private(lambda: (random.getstate(), _SEQUENCES.copy()), write):
        write((state, [*_SEQUENCES, _Unseeded(state)]))
        yield


# -- The random bytes of `uuid.uuid4` --------------------------------------------------------------


REPORTERS: Final = frozenset({
    "allure", "allure_commons", "allure_pytest", "pytest_html", "pytest_jsonreport",
    "pytest_reportlog", "pytest_reportportal", "reportportal_client", "pytest_sugar",
})  # fmt: skip
"""Packages that report on tests. They need real times, and ids that differ from test to test."""


class _OsOfUuid:
    """The module `os` as seen by the module `uuid`, whose `urandom` is seeded during a run.

    All other code, such as `secrets` and TLS, all other threads and `REPORTERS` get real bytes.
    """

    def __init__(self) -> None:
        self._streams: dict[int, random.Random] = {}

    @contextmanager
    def seeded(self, stream: random.Random) -> Iterator[None]:
        """Take the bytes for this thread from a stream in the block."""
        module: Any = uuid
        module.os = self
        thread = get_ident()
        outer = self._streams.get(thread)
        self._streams[thread] = stream
        try:
            yield
        finally:
            self._streams.pop(thread, None)
            if outer is not None:
                self._streams[thread] = outer

    def urandom(self, size: int) -> bytes:
        """Return random bytes."""
        stream = self._streams.get(get_ident())
        caller = sys._getframe(1).f_back  # of `uuid4`
        package = str(caller and caller.f_globals.get("__name__")).partition(".")[0]
        if stream is None or package in REPORTERS:
            return os.urandom(size)  # noqa: TID251  (not for the run)
        return stream.randbytes(size)

    def __getattr__(self, name: str) -> Any:
        return getattr(os, name)


_OS_OF_UUID: Final = _OsOfUuid()


def _after_fork() -> None:
    """Accept the seed that Python gives a new process, and do not repeat the parent's ids."""
    _SEQUENCES[-1].restart(random.getstate())
    _OS_OF_UUID._streams.clear()


RESEEDERS.append(random.seed)
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
