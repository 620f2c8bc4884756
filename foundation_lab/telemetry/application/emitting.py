"""`emit` and `span`, the functions for instrumenting application code."""

from __future__ import annotations

from functools import partial
from types import FunctionType
from typing import TYPE_CHECKING, Any, Final, Self, TypeVar, cast

from foundation_lab.telemetry.application.caller import CONTEXTS, caller_in
from foundation_lab.telemetry.application.decorating import in_spans
from foundation_lab.telemetry.application.listeners import (
    EMITTING,
    MODEL_FINDERS,
    REAL_TIME_BUSES,
    SIMULATIONS,
    check_timing,
    model_bus,
    receiver_of_an_event,
)
from foundation_lab.telemetry.call_parts import OUTCOMES
from foundation_lab.telemetry.context import (
    CONTEXT_FIELDS,
    OUTCOME_OF_EXCEPTION,
    Span,
    check_span_fields,
    kind_of_exception,
)
from foundation_lab.telemetry.event import Event
from foundation_lab.telemetry.pattern import OwnName, as_own_name
from foundation_lab.telemetry.real_threads import this_thread
from foundation_lab.telemetry.record import split_fields

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping
    from types import TracebackType

    from foundation_lab.telemetry.application.real_time_bus import RealTimeBus
    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.pattern import EventName

_Function = TypeVar("_Function", bound="Callable[..., Any]")

NO_SIMULATION: Final = -1
"""The return value of `emit` when nothing records the event."""


def emit(
    event: Event | EventName,
    /,
    measurements: Mapping[str, float] | None = None,
    metadata: Mapping[str, Any] | None = None,
    cause: int | None = None,
    **fields: Any,
) -> int:
    """Emit a telemetry event from application code.

    The event is sent to the running simulation or test, to `lab.record`, and to OpenTelemetry if
    you have called `forward_events`. If nothing is listening, the call returns immediately. It is
    safe to call from any thread. In a recorded SimPy model, the event is stamped with model time.
    An event with a `duration`, and optionally an `outcome`, counts as one finished piece of work.

    The arguments match those of ``sim.telemetry.emit``, except that any name is allowed. For
    example, ``cache.hit`` is treated as the built-in event only if it has that event's fields, and
    as a custom event otherwise.

    ``sequence``, ``time``, ``event`` and ``process`` cannot be field names. A field keeps the type
    of its first value, and `lab.record` replaces a value of another type with null and warns.
    Numbers are stored as floats, but integers that would lose precision get a 64-bit integer
    column. Frames show a `Decimal` as a number, and a `timedelta` in seconds.

    Keep ids out of event names, because a run allows only 500 names containing spaces or
    punctuation. A name cannot contain a line break, a query string or two dots in a row, and ``*``
    acts as a wildcard when you select events.

    Args:
        event: An event object, or a custom event name such as ``shop.order.paid``.
        measurements: Numeric fields.
        metadata: Label fields.
        cause: Sequence number of the event that caused this one.
        fields: Fields as keyword arguments. Numbers become measurements, and other values become
            labels. `correlation_id` and `node` are stored as strings in their standard columns.

    Returns:
        The event's sequence number, or -1 if the event was not recorded.

    Raises:
        UnknownName: In a simulation, if the name starts with ``foundation.`` but is not a built-in
            event. Under `lab.record`, the event is dropped with a warning instead.

    Examples:
        >>> from foundation_lab import Simulation, telemetry
        >>> async def pay():
        ...     telemetry.emit("shop.order.paid", amount=9.5, customer="ann")
        >>> sim = Simulation()
        >>> sim.run_async(pay())
        >>> sim.recording.frame("shop.order.paid", ["amount", "customer"]).rows()
        [(9.5, 'ann')]

    See Also:
        `span` times a block of code, and `testing.assert_event` checks for an event in a test.
    """
    if not (SIMULATIONS or REAL_TIME_BUSES or MODEL_FINDERS):
        return NO_SIMULATION
    numbers, labels = split_fields(measurements, metadata, fields)
    sequence = publish(event, numbers, labels, cause, REAL_TIME_BUSES)
    if MODEL_FINDERS and (model := model_bus(event)) is not None:
        if sequence == NO_SIMULATION:
            return model.emit_as(model.running, event, numbers, labels, cause)
        model.emit_as(model.running, event, numbers, labels)  # `cause` is a number of another bus
    return sequence


def publish(
    event: Event | EventName,
    numbers: Mapping[str, float],
    labels: Mapping[str, Any],
    cause: int | None,
    buses: Iterable[RealTimeBus],
) -> int:
    """Pass an event to the listening simulation and to those of `buses` that accept it.

    Sequence numbers, as the result and as `cause`, are those of the first that records the event.
    """
    simulation, sequence = receiver_of_an_event(), NO_SIMULATION
    if simulation is not None:
        named = event if isinstance(event, Event) else as_own_name(event)
        with EMITTING:
            _prepare(simulation)
            if CONTEXTS.get():
                sequence = simulation.emit_as(caller_in(simulation), named, numbers, labels, cause)
            else:
                sequence = simulation.emit(named, numbers or None, labels or None, cause)
        if simulation._guard.is_shared:
            check_timing(simulation)
    for bus in tuple(buses)[::-1]:
        if bus.accepts(simulation):
            is_first = sequence == NO_SIMULATION
            own = bus.emit_as(bus.running, event, numbers, labels, cause if is_first else None)
            sequence = own if is_first else sequence
    return sequence


def span(name: str, /, **fields: Any) -> ApplicationSpan:
    """Return a context manager that times a block of application code.

    The span emits ``name.start`` on entry, and ``name.stop`` on exit or ``name.exception`` if the
    block raises. The closing event carries the `duration` and `outcome`. Analyses treat spans with
    the same name as one stream of requests. If nothing is listening, the span does nothing.

    Use it in ``with`` or ``async with``, or as a decorator that times each call of a function or
    coroutine function. Spans nest, and `lab.breakdown` splits their time among the inner ones.

    On ``name.exception``, `kind` is the exception's type and `error` is its message. In
    `Recording.work`, `error` is the type.

    In a recorded SimPy model, a span measures model time, and declares one entity's time in the
    system. `lab.breakdown` then shows the resources that its process waited for.

    As a decorator, it belongs directly above the ``def``, below any route decorator. In a
    generator, use ``with``. That span includes the consumer's time, and is ``cancelled`` if the
    consumer breaks out. While an unfinished generator is kept, its span and correlation id apply
    until it is closed or the enclosing span ends, so use `contextlib.closing` or ``aclosing``.

    To mark a span as failed without raising, pass an outcome or error to `ApplicationSpan.set`.
    A span that has not ended when the recording does counts as in flight.

    To time SQLAlchemy's queries, execute them inside a span in its ``do_execute`` hook::

        @sqlalchemy.event.listens_for(engine, "do_execute")
        def execute_in_span(cursor, statement, parameters, context):
            with telemetry.span("db.query"):
                engine.dialect.do_execute(cursor, statement, parameters, context)
            return True  # otherwise SQLAlchemy executes the statement a second time

    Bulk statements are timed only if you wrap ``do_executemany`` as well. The span does not record
    the SQL, but the driver's error messages may quote it and its parameters.

    Args:
        name: A fixed name, such as ``shop.checkout`` or ``GET /orders/{id}``.
        fields: Fields for the span's events, as in `emit`. `correlation_id` and `node` also apply
            to every event inside the block, including events from tasks that it starts.

    Raises:
        ValueError: If a field has a reserved name, even when nothing is listening. These are the
            names that `emit` reserves, plus ``cause``, ``duration``, ``kind``, ``span_id``
            and ``parent_span_id``. Only `ApplicationSpan.set` accepts ``error``.
        TypeError: If it decorates a generator function or a class.

    Examples:
        >>> from foundation_lab import lab, telemetry
        >>> with lab.record() as runs:
        ...     with telemetry.span("shop.checkout", correlation_id="order-17") as checkout:
        ...         _ = telemetry.emit("shop.card.declined")
        ...         checkout.set(outcome="rejected")
        >>> runs[0].work("shop.checkout").select("correlation_id", "outcome").rows()
        [('order-17', 'rejected')]
        >>> runs[0].frame("shop.card.declined")["correlation_id"].to_list()
        ['order-17']
    """
    if isinstance(cast("object", name), FunctionType):
        raise TypeError('A span needs a name. Use `@telemetry.span("name")`.')
    return ApplicationSpan(name, fields)


class ApplicationSpan:
    """The context manager that `span` returns; it opens a `Span` on each bus that listens."""

    __slots__ = ("_fields", "_later_fields", "_name", "_on_other_buses", "_simulated")

    def __init__(self, name: str, fields: dict[str, Any]) -> None:
        check_span_fields(fields, allowed=CONTEXT_FIELDS)
        self._name = name
        self._fields = fields
        self._later_fields: dict[str, Any] = {}
        self._simulated: Span | None = None
        self._on_other_buses: list[Span] = []

    def set(self, **fields: Any) -> None:
        """Add fields to the end event.

        The span fails if `error` is set, or if `outcome` is neither ``ok`` nor a synonym such as
        ``success``. An outcome other than ``error``, ``timeout``, ``rejected`` or ``cancelled``
        becomes the name of its error.

        Raises:
            ValueError: A field has a reserved name.
        """
        check_span_fields(fields, allowed=["error"])
        self._later_fields |= fields

    def __call__(self, function: _Function) -> _Function:
        """Decorate a function. Each call gets a new span, so calls may overlap or recurse."""
        new_span = partial(ApplicationSpan, self._name, self._fields)
        return cast("_Function", in_spans(function, self._name, new_span))

    async def __aenter__(self) -> Self:
        return self.__enter__()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.__exit__(kind, error, traceback)

    def __enter__(self) -> Self:
        if not (SIMULATIONS or REAL_TIME_BUSES or MODEL_FINDERS):
            return self
        if self._simulated or self._on_other_buses:
            raise RuntimeError(
                f"Span {self._name!r} is already open. Call telemetry.span() to create a new one."
            )
        simulation, name = receiver_of_an_event(), self._name
        if simulation is not None:
            with EMITTING:
                _prepare(simulation)
                opened = Span(simulation, OwnName(name), self._fields, caller_in(simulation))
                self._simulated = opened.__enter__()
        for bus in tuple(REAL_TIME_BUSES):  # a comprehension's frame would hide a generator
            if bus.accepts(simulation):
                self._on_other_buses.append(Span(bus, name, self._fields).__enter__())
        if MODEL_FINDERS and (model := model_bus(name)) is not None:
            self._on_other_buses.append(Span(model, OwnName(name), self._fields).__enter__())
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        while self._on_other_buses:
            opened = self._on_other_buses.pop()
            self._with_end_fields(opened, error).__exit__(kind, error, traceback)
        simulated, self._simulated = self._simulated, None
        if simulated is not None:
            with EMITTING:
                _prepare(simulated._telemetry)
                self._with_end_fields(simulated, error).__exit__(kind, error, traceback)
            check_timing(simulated._telemetry)

    def _with_end_fields(self, opened: Span, exception: BaseException | None) -> Span:
        fields = opened.fields = opened.fields | self._later_fields
        outcome, error = fields.pop("outcome", None), fields.pop("error", None)
        if exception is not None:
            fields["outcome"] = OUTCOME_OF_EXCEPTION.get(kind_of_exception(exception), "error")
            return opened
        if outcome is not None and outcome not in OUTCOMES:
            outcome, error = "error", error or str(outcome)
        if error:
            fields["error"] = type(error).__name__ if isinstance(error, Exception) else str(error)
        fields["outcome"] = outcome or ("error" if error else "ok")
        return opened


def _prepare(simulation: Telemetry) -> None:
    """Make a simulation ready for an event of the calling thread."""
    home = simulation._guard.home
    if home is not None and home != this_thread():
        simulation._share()
    if simulation.catch_up is not None:
        simulation.catch_up()
