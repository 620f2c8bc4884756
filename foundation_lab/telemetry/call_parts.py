"""The part that an event has in a call: its start, its end, or the whole of it.

A family of events states once, as a `CallKind`, what its calls are named and what the service does
in them. Each of its events that starts or ends a call sets `Event.call_part`. `Recording.calls`,
the map of services, `investigate` and `learn` read nothing but these declarations, and a saved
recording keeps them.
"""

from typing import Final, Literal, get_args

import msgspec
from msgspec.structs import replace

Role = Literal["client", "server", "wrapper", "gate", "queue", "consumer", "task"]
"""What a service does in its calls; see `CallKind`."""

OUTCOMES: Final = ("ok", "error", "timeout", "rejected", "cancelled")
"""The ways in which a call can end, in the order of reports."""


class CallKind(msgspec.Struct, frozen=True, omit_defaults=True):
    """The calls of one kind of service; its methods return values for `Event.call_part`.

    | role | the service | `learn` makes of it |
    |---|---|---|
    | ``server`` | works on a request, and may call others | a server |
    | ``wrapper`` | passes a call on, or refuses it | a part of its caller |
    | ``gate`` | delays or refuses, as a pool does; only then is it a call | a part of its caller |
    | ``queue`` | accepts work that a consumer does later | a call in the background |
    | ``consumer`` | does the work that a queue accepted | a server |
    | ``client`` | sends requests from outside | a workload |
    | ``task`` | runs an operation in the background | a server |

    The columns of `Recording.calls` come from the fields of the event that ends the call:

    - `service`: from `service_id`, or another field that names the emitter.
    - `outcome`: from the field `outcome`; otherwise from the type named in the field `error`;
      otherwise ``ok``.
    - `duration`: from the field `duration`; otherwise the time since the start event, or 0.
    - `error`, `operation`, `attempt`: from fields of these names, if there are any.

    Attributes:
        name: The `kind` in `Recording.calls`.
        role: What the service does in a call.
        overlapping: Whether one process has several calls open that end in any order, as the
            attempts of a hedge do. Their events need the field `attempt`, which counts from 1.
        delays: Whether a wrapper may hold a call up after its start, as a network link does.
            Otherwise its self time is that of the code which it runs for its caller.
        resource: The kind of the service's slots in `resource_usage`, if that is not `name`.

    Raises:
        ValueError: The role is unknown.

    Examples:
        >>> from foundation_lab import Event, Simulation
        >>> from foundation_lab.telemetry import CallKind, Label, Seconds
        >>> class Printed(Event, frozen=True):
        ...     event_name = "office.printer.printed"
        ...     call_part = CallKind("printer", "server").whole()
        ...     service_id: Label
        ...     duration: Seconds
        >>> sim = Simulation()
        >>> sim.run(until=5)
        >>> _ = sim.telemetry.emit(Printed("hall", 2.0))
        >>> sim.recording.calls.select("kind", "service", "start", "outcome").rows()
        [('printer', 'hall', 3.0, 'ok')]
    """

    name: str
    role: Role
    overlapping: bool = False
    delays: bool = False
    resource: str | None = None

    def __post_init__(self) -> None:
        if self.role not in get_args(Role):
            raise ValueError(
                f"role={self.role!r} is invalid. Expected one of {', '.join(get_args(Role))}."
            )

    def start(self, *, wait: str | None = None, since: int = 0) -> "CallPart":
        """Declare that an event starts a call, in which the process may make other calls.

        The same process must emit exactly one `end` for it, on every path.

        Args:
            wait: The field with the seconds for which the call had waited before this event.
            since: See `CallPart`.
        """
        return CallPart(self, "start", wait=wait, since=since)

    def end(
        self,
        outcome: str | None = None,
        *,
        fields: dict[str, str] | None = None,
        error: str | None = None,
        own_errors: tuple[str, ...] = (),
        own_after: tuple[str, ...] = (),
        since: int = 0,
    ) -> "CallPart":
        """Declare that an event ends the call that a `start` began; arguments as in `CallPart`."""
        part = CallPart(self, "end", outcome, error, fields or {}, since=since)
        return replace(part, own_errors=own_errors, own_after=own_after)

    def whole(
        self,
        outcome: str | None = None,
        *,
        fields: dict[str, str] | None = None,
        error: str | None = None,
        passes_on: bool = False,
        since: int = 0,
    ) -> "CallPart":
        """Declare that an event ends a call without a `start`, such as one that was refused.

        Such a call contains no other calls. The arguments are those of `CallPart`.
        """
        part = CallPart(self, "whole", outcome, error, fields or {}, since=since)
        return replace(part, passes_on=passes_on)

    def resume(self, *, since: int = 0) -> "CallPart":
        """Declare that an event continues work that a queue accepted, without starting a call.

        The calls that it causes belong to the call of the queue, as those of a consumer do.
        """
        return CallPart(self, "resume", since=since)


class CallPart(msgspec.Struct, frozen=True, omit_defaults=True):
    """The part of one event in a call; made by the methods of `CallKind`.

    Attributes:
        kind: The kind of the call.
        place: The method that made it.
        outcome: The outcome of every call that the event ends.
        error: The error of every call that the event ends.
        fields: For columns of `Recording.calls`, the event's field if that has another name:
            ``{"duration": "wait"}``.
        wait: The field of a start with the seconds for which the call had waited.
        since: For events of this package, the `REVISION` from which they have this part. Earlier
            recordings keep the calls that they had.
        own_errors: The names of the errors that a wrapper raises itself. It passes on all others,
            unless the part has an `outcome` or an `error`. A user's `Service` need not declare
            them, because the run observes where each of its errors was raised.
        own_after: The names of the events after which a wrapper has no call in progress, so that
            a failure that directly follows one of them is its own.
        passes_on: Whether a whole call only repeats an error, as a cached one does.

    Raises:
        ValueError: The outcome or a column is unknown.
        TypeError: `own_errors` or `own_after` is not a tuple of names.
    """

    kind: CallKind
    place: Literal["start", "end", "whole", "resume"]
    outcome: str | None = None
    error: str | None = None
    fields: dict[str, str] = {}
    wait: str | None = None
    since: int = 0
    own_errors: tuple[str, ...] = ()
    own_after: tuple[str, ...] = ()
    passes_on: bool = False

    def __post_init__(self) -> None:
        if self.outcome is not None and self.outcome not in OUTCOMES:
            raise ValueError(
                f"outcome={self.outcome!r} is invalid. Expected one of {', '.join(OUTCOMES)}."
            )
        for names in (self.own_errors, self.own_after):
            if not isinstance(names, tuple) or not all(isinstance(name, str) for name in names):
                raise TypeError(f"Expected a tuple of names, such as ('TimedOut',), got {names!r}.")
        for column in self.fields:
            if column not in FROM_FIELDS:
                raise ValueError(
                    f"Unknown column {column!r} in fields. Expected one of "
                    f"{', '.join(FROM_FIELDS)}."
                )

    @property
    def completes(self) -> bool:
        """Whether the event is a row of `Recording.calls`."""
        return self.place in {"end", "whole"}

    @property
    def needed_fields(self) -> list[str]:
        """The fields that the event must have."""
        needed = [*self.fields.values()]
        if self.wait is not None:
            needed.append(self.wait)
        if self.kind.overlapping and self.place in {"start", "end"}:
            needed.append("attempt")
        return needed


FROM_FIELDS: Final = ("service", "operation", "outcome", "error", "duration", "attempt")
"""The columns of `Recording.calls` that the fields of an event fill."""
