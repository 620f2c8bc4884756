"""Base classes of faults, and injections: the occurrences of a fault on one target."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, ClassVar, Final

import msgspec

from foundation_lab._interface.suggestions import ExplainsKeywords
from foundation_lab.distributions.distribution import as_distribution
from foundation_lab.distributions.from_scipy import FromScipy, from_scipy, is_scipy, scipy_text
from foundation_lab.simulation.arguments import with_method
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.waiting import FaultWait
from foundation_lab.telemetry import events
from foundation_lab.telemetry.fault_kinds import TRAITS, Traits, traits_of
from foundation_lab.units.quantities import HOW_TO_WRITE_SECONDS, Seconds, convert_fields

if TYPE_CHECKING:
    import random
    from collections.abc import Iterable, Iterator

    from foundation_lab.distributions.distribution import Distribution
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process
    from foundation_lab.simulation.kernel.waiting import DescribedWait
    from foundation_lab.telemetry.context import Emitter


Wrong = tuple[str, object, str]
"""An invalid parameter: its name, its value, and the remedy as a complete sentence."""

SCHEDULE = ("service", "start", "duration")
"""Fields of every fault that set its target and time, not its effect."""


KINDS: Final[dict[str, type[Fault]]] = {}
"""The class that declares each kind of fault, in order of definition."""


class Fault(msgspec.Struct, frozen=True, kw_only=True, metaclass=ExplainsKeywords):
    """Base class of faults.

    A subclass with a new `kind` inherits the `traits` of its parent, apart from their wording,
    unless it declares its own.

    Attributes:
        service: Name of the service. Defaults to the target's name.
        start: The virtual time at which the fault begins, in seconds.
        duration: Duration of the fault in seconds. Unlimited by default.
    """

    kind: ClassVar[str] = "fault"
    traits: ClassVar[Traits] = Traits()
    """How the rest of the package names the fault, and what it does to work."""
    needs: ClassVar[tuple[str, ...]] = ()
    suitable_target: ClassVar[str] = ""
    """What an error suggests to inject it into, such as "a Cache"."""
    collective: ClassVar[bool] = False
    has_own_length: ClassVar[bool] = False

    service: str = ""
    start: Seconds = 0.0
    duration: Seconds = math.inf

    def __init_subclass__(cls, **options: Any) -> None:
        """Register a class that declares a kind. It cannot take over a built-in one."""
        super().__init_subclass__(**options)
        declared, known = vars(cls), KINDS.get(cls.kind)
        if "kind" not in declared or (known and known.__module__.startswith("foundation_lab.")):
            return
        KINDS[cls.kind] = cls
        if cls.__module__.startswith("foundation_lab."):
            cls.traits = traits_of(cls.kind)
        elif "traits" not in declared:
            cls.traits = cls.traits._replace(noun="", preposition="of")
        TRAITS[cls.kind] = cls.traits

    def __post_init__(self) -> None:
        """Convert numbers and durations."""
        if not isinstance(self.service, str):
            raise TypeError(
                f"service={self.service!r} is not a name. Pass a string, with one fault for each "
                "service."
            )
        convert_fields(self)

    @property
    def parameters(self) -> dict[str, Any]:
        """The parameters of the effect, for the event ``fault.injected``."""
        values = ((name, getattr(self, name)) for name in self.__struct_fields__)
        return {
            name: _plain(value)
            for name, value in values
            if name not in SCHEDULE and value is not None
        }

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        return iter(())

    def wrong_on(self, target: Any) -> Iterator[Wrong]:  # noqa: ARG002  (most fit any target)
        """Return the parameters that are invalid for this target."""
        return iter(())

    def length(self, planned: float) -> float:
        """Return how many seconds the fault lasts; `planned` is the duration in its schedule."""
        return planned

    def begin(self, injection: Injection) -> None:
        """Apply the fault, before ``fault.injected`` is emitted."""

    def take_effect(self, injection: Injection) -> None:
        """Apply the consequences of the fault, after ``fault.injected`` is emitted."""

    def end(self, injection: Injection) -> None:
        """Remove the fault, before ``fault.cleared`` is emitted."""

    def let_go(self, injection: Injection) -> None:
        """Apply the consequences of the end, after ``fault.cleared`` is emitted."""


class Impairment(Fault, frozen=True, kw_only=True):
    """Base class for faults that a service applies itself while they are active.

    The service keeps them in `impairments`; `fault_changed` is called after each change.
    """

    needs: ClassVar[tuple[str, ...]] = ("impairments", "fault_changed")

    def begin(self, injection: Injection) -> None:
        """Add the fault to the service."""
        injection.target.impairments.add(injection)

    def take_effect(self, injection: Injection) -> None:
        """Notify the service."""
        injection.target.fault_changed()

    def end(self, injection: Injection) -> None:
        """Remove the fault from the service."""
        injection.target.impairments.remove(injection)

    def let_go(self, injection: Injection) -> None:
        """Notify the service."""
        injection.target.fault_changed()


def share_is_wrong(
    name: str, value: float, *, zero: bool = True, one: bool = True
) -> Iterator[Wrong]:
    """Return an error unless a value is between 0 and 1; `zero` and `one` allow these two ends."""
    bounds = f"{'>=' if zero else '>'} 0 and {'<=' if one else '<'} 1"
    remedy = f"Expected a number {'between 0 and 1' if zero and one else bounds}."
    with_method(name, value, "__float__", remedy)
    if not (0 < value < 1 or (zero and value == 0) or (one and value == 1)):
        yield name, value, remedy


def number_is_wrong(name: str, value: float, *, zero: bool = False) -> Iterator[Wrong]:
    """Return an error unless a value is finite and positive, or zero where allowed."""
    remedy = f"Expected a finite number {'>=' if zero else '>'} 0."
    with_method(name, value, "__float__", remedy)
    if not (0 < value < math.inf or (zero and value == 0)):
        yield name, value, remedy


def seconds_are_wrong(
    name: str, value: float | str | Distribution | None, *, zero: bool = True
) -> Iterator[Wrong]:
    """Return an error if a number of seconds is invalid; an invalid distribution raises it."""
    if isinstance(value, str):
        yield name, value, f"{HOW_TO_WRITE_SECONDS.capitalize()}."
    elif isinstance(value, int | float):
        yield from number_is_wrong(name, value, zero=zero)
    elif is_scipy(value):
        from_scipy(value, name)


def drawn(seconds: float | Distribution, stream: random.Random, name: str = "duration") -> float:
    """Return the parameter `name` in seconds, sampling it if it is a distribution."""
    if isinstance(seconds, int | float):
        return float(seconds)
    is_built_in = isinstance(seconds, msgspec.Struct)
    return (seconds if is_built_in else as_distribution(seconds, name)).sample(stream)


def _plain(value: Any) -> Any:
    """Return a parameter as a value that an event can store."""
    if isinstance(value, msgspec.Struct):
        fields = msgspec.to_builtins(value, enc_hook=_plain_part)
        return {"distribution": type(value).__name__, **fields}
    if isinstance(value, FromScipy):
        return _plain_part(value)
    return {"distribution": scipy_text(value)} if is_scipy(value) else value


def _plain_part(part: object) -> dict[str, str]:
    """Return a SciPy distribution, such as one in a mixture, as a value that an event can store."""
    if not isinstance(part, FromScipy):
        raise TypeError(f"Encoding objects of type {type(part).__name__} is unsupported")
    return {"distribution": repr(part)}


# -- Injections ------------------------------------------------------------------------------------


class Injection:
    """One occurrence of a fault.

    Args:
        sim: The simulation.
        target: The service or other object that the fault is injected into.
        fault: The fault.
        plan: The id of the fault in the schedule, and of its first occurrence.
        stream: The random stream of the fault.
        planned: Scheduled duration of the fault in seconds.

    Attributes:
        fault_id: The id of this occurrence.
        length: Seconds that the fault lasts.
        ended: Whether the fault has ended.
        has_struck: Whether `strike_all` has found any work.
        incarnation: For a crash, the incarnation of the service that it killed.
    """

    def __init__(
        self,
        sim: Simulation,
        target: Any,
        fault: Fault,
        plan: str,
        *,
        stream: random.Random,
        planned: float,
    ) -> None:
        self.sim = sim
        self.target = target
        self.fault = fault
        self.plan = plan
        self.stream = stream
        self.length = fault.length(planned)
        self.fault_id = sim.faults.occurrence_id(plan)
        self.ended = self.has_struck = False
        self.incarnation = 0
        self._since = sim.now
        self._sequence = -1
        self._over: DescribedWait | None = None
        self._strikes = sim.telemetry.emitting(events.fault.Struck)

    def begin(self, cause: int | None = None) -> None:
        """Begin the fault, and set a timer for its end."""
        self._since = self.sim.now
        self.sim.faults.active[self.fault_id] = self
        self.fault.begin(self)
        injected = events.fault.Injected(
            self.target.name, self.fault_id, self.fault.kind, self.fault.parameters, self.plan
        )
        self._sequence = self.sim.telemetry.emit(injected, cause=cause)
        self.fault.take_effect(self)
        if self.length == 0:
            self.finish()
        elif math.isfinite(self.length):
            Timer(self.sim, self.sim.now + self.length, self.finish, first=True)

    def finish(self) -> None:
        """End the fault."""
        self.ended = True
        del self.sim.faults.active[self.fault_id]
        self.fault.end(self)
        lasted = self.length if math.isfinite(self.length) else self.sim.now - self._since
        cleared = events.fault.Cleared(self.target.name, self.fault_id, self.fault.kind, lasted)
        self.sim.telemetry.emit(cleared, cause=self._sequence)
        self.fault.let_go(self)
        if self._over is not None:
            self._over.succeed()

    @property
    def began(self) -> tuple[float, int]:
        """The virtual time of the beginning, and the sequence number of its event."""
        return self._since, self._sequence

    @property
    def over(self) -> DescribedWait:
        """The event that the fault ends; only while it is active."""
        if self._over is None:
            self._over = FaultWait(self.sim, f"the end of fault {self.fault_id!r}")
        return self._over

    @property
    def subject(self) -> str:
        """The kind and name of the target, for messages."""
        return f"{self.target.kind.replace('_', ' ')} {self.target.name!r}"

    def others(self) -> list[Injection]:
        """Return the other active faults of the same target, the oldest first."""
        active = self.sim.faults.active.values()
        return [each for each in active if each.target is self.target and each is not self]

    def draws(self) -> bool:
        """Draw from the fault's stream whether the next request is affected."""
        return self.stream.random() < self.fault.chance  # type: ignore[attr-defined,no-any-return]

    def strike(self) -> None:
        """Emit ``fault.struck`` for the request of the running process."""
        self._strikes(self.target.name, self.fault_id, self.fault.kind)

    def requests_at(self, target: Any) -> list[Process]:
        """Return the processes with requests at a target; none if the target does not list them."""
        requests: list[Process] = getattr(target, "requests", list)()
        return requests

    def strike_all(self, requests: Iterable[Emitter] | None = None) -> None:
        """Emit ``fault.struck`` as each of some processes; by default all with requests there."""
        service, kind = self.target.name, self.fault.kind
        for process in self.requests_at(self.target) if requests is None else requests:
            self.has_struck = True
            fields = {"service": service, "fault_id": self.fault_id, "kind": kind}
            self.sim.telemetry.emit_as(process, events.fault.Struck, {}, fields)
