"""`History` records the operations of clients, and is the rule that they are linearizable."""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, Final, Self
from weakref import WeakKeyDictionary

from foundation_lab.errors import UnknownName
from foundation_lab.experiments.harness.arguments import without_keys
from foundation_lab.recording.manifest.schema import UNDECIDED
from foundation_lab.simulation.calls.invocation import error_name
from foundation_lab.simulation.checks.end_of_run import Breach
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry.events.history import (
    DEFAULT_NAME,
    FURTHER_RESULTS,
    Invoked,
    Returned,
    Violated,
)
from foundation_lab.telemetry.masking import shown_text
from foundation_lab.telemetry.real_threads import EMITTING
from foundation_lab.testing.expecting.failure_message import compose, describe_simulation
from foundation_lab.testing.expecting.pending import is_kept, keep
from foundation_lab.testing.histories import specifications, wording
from foundation_lab.testing.histories.checker import Checker
from foundation_lab.testing.histories.conflicts import conflict_in
from foundation_lab.testing.histories.models.counter import Counter
from foundation_lab.testing.histories.models.lock import Lock
from foundation_lab.testing.histories.models.model import UNCERTAIN, FunctionModel
from foundation_lab.testing.histories.models.queue import Queue
from foundation_lab.testing.histories.models.register import Register
from foundation_lab.testing.histories.values import is_copy_of, value_text
from foundation_lab.testing.past_events import now_in_test
from foundation_lab.testing.vacuity.vacuous import warn_of_vacuous_check
from foundation_lab.units.formatting import natural_order, printable, truncated

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterator

    import polars as pl

    from foundation_lab.testing.histories.conflicts import Conflict
    from foundation_lab.testing.histories.models.model import Model, Specification
    from foundation_lab.testing.histories.operations import Operation

_MODELS: Final[dict[str, Callable[[Any], Model]]] = {
    "register": Register,
    "counter": Counter,
    "queue": Queue,
    "lock": Lock,
}
_LONGEST_LABEL: Final = 80
_UNSET: Final[Any] = object()


class History:
    """Checks that what clients observe is linearizable.

    That is, the results are those of a single copy of each object, on which every operation takes
    effect at one instant between its start and its end. Clients wrap their operations in `op`.

    A history is a rule, like a `monitor`: `lab.run`, gates and fault sweeps report a violation as a
    defect of the run, and the `sim` fixture fails the test. Only the first violation is reported.

    Args:
        sim: The simulation.
        specification: ``"register"``, ``"counter"``, ``"queue"``, ``"lock"``, or a function
            ``step(state, operation, argument)`` that returns the next state and the result; see
            `testing.specifications`. It gets copies, which it may change.
        initial: The state in which each key starts.
        name: The name of the rule, and of the stream of its operations. Further histories with the
            default name are numbered.
        budget: The search steps that each key may take, and again for every 1,000 of its
            operations. Beyond that, the verdict is "undecided", which does not pass.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import History
        >>> history = History(Simulation())
        >>> with history.op("colour", "put", "red"):
        ...     pass
        >>> with history.op("colour", "get") as op:
        ...     op.result = None
        >>> history.verdict
        'violated'
    """

    def __init__(
        self,
        sim: Simulation,
        specification: Specification | str = "register",
        initial: Any = None,
        *,
        name: str = DEFAULT_NAME,
        budget: int = 500_000,
    ) -> None:
        if not isinstance(sim, Simulation):
            raise TypeError(
                f"History needs a simulation, got {type(sim).__name__}. Write History(sim, ...)."
            )
        if isinstance(budget, bool) or not isinstance(budget, int | float) or not budget >= 1:
            raise ValueError(f"budget={budget!r} is invalid. Expected a number of steps >= 1.")
        self._model = _model_of(specification, initial)
        self._shared = _SHARED.setdefault(sim, _Shared())
        self.name = self._shared.claim(name)
        self._sim = sim
        self._budget = budget
        self._keys: dict[Hashable, _Key] = {}
        self._completed = 0
        self._violation: Breach | None = None
        self._counterexample: list[str] = []
        self._undecided: Breach | None = None
        self._broken: Exception | None = None
        self._reported: object = None  # the finding that the program has already been given
        self._emit_invoked = sim.telemetry.emitting(Invoked)
        self._emit_returned = sim.telemetry.emitting(Returned)
        keep(sim, self)
        sim.end_of_run_checks.monitors.append(self)

    def op(
        self, key: Hashable, operation: str, argument: Any = None, *, client: str | None = None
    ) -> Op:
        """Return a context manager for one operation, whose block makes the call.

        Set its `result` to what the client saw. If the block raises an exception or never ends, the
        operation may take effect at any later time, or never, unless you call its `fail`.

        Args:
            key: The object. Each key is checked by itself.
            operation: What the specification calls the operation, such as ``"put"``.
            argument: Its argument, which is copied.
            client: The client's name; by default that of the running agent, process or task.

        Raises:
            UnknownName: A built-in specification has no such operation.
            TypeError: The key is not hashable, or the argument does not suit the operation.
        """
        if not isinstance(operation, str):
            raise TypeError(
                f"operation={value_text(key, operation)} is invalid. Expected a name after the "
                "key, as in history.op('x', 'put', 1)."
            )
        try:
            known = self._keys.get(key)
        except TypeError:
            raise TypeError(
                f"The key {value_text(None, key)} is not hashable. Use a string or a tuple."
            ) from None
        if known is None:
            known = self._keys[key] = _Key(key, _label(key), Checker(self._model, self._budget))
        return Op(self, known, operation, argument, client)

    @property
    def verdict(self) -> str:
        """``"linearizable"``, ``"violated"`` or ``"undecided"``, for the operations so far.

        Raises:
            Exception: The specification has failed.
        """
        if self._violation is not None:
            return "violated"
        if self._broken is not None:
            raise self._broken
        return "linearizable" if self._undecided is None else "undecided"

    @property
    def frame(self) -> pl.DataFrame:
        """The operations so far, one per row; see `Recording.operations`."""
        return self._sim.recording.operations.filter(history=self.name)

    def check(self) -> None:
        """Check that the operations so far are linearizable.

        Raises:
            AssertionError: They are not, or the verdict is undecided.
        """
        finding = self._reported = self._finding()
        if isinstance(finding, Exception):
            raise finding
        if finding is not None:
            lines = [f"  {line}" for line in self._counterexample]
            raise AssertionError(compose(finding.text, lines, describe_simulation(self._sim)))
        self._warn_if_vacuous()

    def conclude(self, *, is_only_run: bool = False) -> None:
        """Check the history at the end of a test, unless the test has seen its finding."""
        if self._finding() is not self._reported:
            self.check()
        elif is_only_run and self._reported is None:
            self._warn_if_vacuous()

    def end_run(self, *, warns: bool) -> list[Breach]:
        """Return the finding for the `Ending`, unless the program has seen it."""
        sim, finding = self._sim, self._finding()
        sim.end_of_run_checks.note_rule(self.name, self._completed)
        if finding is None and warns and not (sim.stopped or sim.failure or is_kept(sim)):
            self._warn_if_vacuous()
        if finding is None or finding is self._reported:
            return []
        if isinstance(finding, Exception):
            raise finding
        return [finding]

    def __repr__(self) -> str:
        verdict = "not checked" if self._broken and not self._violation else self.verdict
        return f"<History {self.name!r}: {self._completed:,} completed operations, {verdict}>"

    # -- private -------------------------------------------------------------------------------

    def _finding(self) -> Breach | Exception | None:
        return self._violation or self._broken or self._undecided

    def _warn_if_vacuous(self) -> None:
        if not self._completed:
            warn_of_vacuous_check(
                f"The history '{self.name}' has no completed operation, so it could not have been "
                "violated. Wrap each call of a client in 'with history.op(key, ...) as op:'."
            )

    def _judge(self, op: Op, outcome: str) -> None:
        """Pass the end of an operation to the checker of its key."""
        checker, operation = op._key.checker, op._operation
        if (
            self._sim.end_of_run_checks.is_drained
        ):  # the run has ended, and only its open work is followed
            return
        self._completed += outcome == "ok"
        if self._violation or self._broken or checker.verdict != "linearizable":
            return
        try:
            if outcome == "failed":
                checker.fail(operation)
            elif outcome == "ok":
                result = self._model.observed(operation.call, op.result)
                if result is not UNCERTAIN:
                    checker.complete(operation, result)
            self._note_verdict(op._key)
        except Exception as error:  # noqa: BLE001  (the client is not to blame, and may catch it)
            self._broken = error

    def _note_verdict(self, key: _Key) -> None:
        if key.checker.verdict == "violated":
            self._violation = self._breach(key, conflict_in(key.checker))
        elif key.checker.verdict == "undecided" and self._undecided is None:
            why = wording.undecided_text(key.label, len(key.checker.operations), self._budget)
            text = f"The rule '{self.name}' is undecided: {why}"
            self._undecided = Breach(text, self.name, kind=UNDECIDED)

    def _breach(self, key: _Key, conflict: Conflict) -> Breach:
        """Emit the event of a violation, and describe it."""
        culprit = key.ops[conflict.culprit.index]
        ops = [key.ops[operation.index] for operation in conflict.operations]
        self._require_a_result(culprit, conflict)
        possible = [value_text(key.value, result) for result in conflict.possible]
        possible.sort(key=natural_order)
        if not conflict.has_all_results:
            possible.append(FURTHER_RESULTS)
        event = Violated(
            *culprit._fields,
            value_text(key.value, conflict.culprit.result),
            tuple(possible),
            tuple(op._fields[1] for op in ops),
        )
        events = sorted(sequence for op in ops for sequence in op._events)
        events.append(self._sim.telemetry.emit(event))
        time = now_in_test(self._sim)
        is_own_write = isinstance(self._model, FunctionModel) and event.argument is not None
        why = wording.violation_text(event, conflict.omitted, changes_state=is_own_write)
        self._counterexample = [printable(str(op)) for op in ops]
        return Breach(
            printable(f"The rule '{self.name}' was violated at t={time:g} s: {why}"),
            self.name,
            time,
            tuple(sequence for sequence in events if sequence >= 0),
            "; ".join(self._counterexample),
        )

    def _require_a_result(self, culprit: Op, conflict: Conflict) -> None:
        """Raise an error if the fault lies with how the client stated its result."""
        client, operation = culprit._fields[2], culprit._name
        if culprit._result is _UNSET and not isinstance(self._model, Lock):
            raise ValueError(
                f"{client} did not set the result of its {operation!r}, and None is impossible "
                "there. Set op.result inside the block, also if it is None."
            )
        if any(is_copy_of(conflict.culprit.result, each) for each in conflict.possible):
            raise TypeError(
                f"The result of {client}'s {operation!r} is a copy of a possible one, but its "
                "class has no __eq__ to compare them by. Make it a dataclass, or record its id."
            )


class Op:
    """One operation of a client; made by `History.op`."""

    __slots__ = (
        "_argument", "_began", "_call", "_client", "_ending", "_events", "_fields", "_history",
        "_key", "_name", "_operation", "_result",
    )  # fmt: skip

    _fields: tuple[str, str, str, str, str, str | None]
    _operation: Operation

    def __init__(
        self, history: History, key: _Key, name: str, argument: Any, client: str | None
    ) -> None:
        self._call = history._model.call(name, argument)
        self._history, self._key, self._name = history, key, name
        self._argument, self._client = argument, client
        self._result = _UNSET
        self._events: tuple[int, ...] = ()
        self._ending: tuple[str, str | None, float] | None = None  # outcome, result and time

    @property
    def result(self) -> Any:
        """What the client saw. Set it inside the block; it is copied when the block ends."""
        return None if self._result is _UNSET else self._result

    @result.setter
    def result(self, result: Any) -> None:
        if self._ending is not None and self._ending[0] == "ok":
            raise RuntimeError("The operation has already ended. Set op.result inside its block.")
        self._result = result

    def fail(self, reason: object = "failed") -> None:
        """End the operation, and declare that it had no effect and never will.

        A timeout does not show that, because the request may still arrive.
        """
        self._declare("failed", reason)

    def unknown(self, reason: object = "unknown") -> None:
        """End the operation with an unknown outcome, as an exception that leaves the block does."""
        self._declare("unknown", reason)

    def __enter__(self) -> Self:
        if self._events:
            raise RuntimeError("This operation has already begun. Call history.op for each one.")
        history, key, argument = self._history, self._key, self._argument
        with EMITTING:
            running = history._sim.telemetry.running
            if self._client is None:
                client = str((running.context.owner or running).name)
            else:
                client = _label(str(self._client))
            self._fields = (
                history.name,
                str(next(history._shared.ids)),
                client,
                key.label,
                self._name,
                None if argument is None else value_text(key.value, argument),
            )
            self._began = now_in_test(history._sim)
            self._operation = key.checker.invoke(self._call)
            key.ops.append(self)
            self._events = (history._emit_invoked(*self._fields),)
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        if self._ending is None:
            self._end("ok" if error is None else "unknown", error)

    def __str__(self) -> str:
        if not self._events:
            return f"{self._name}, not begun"
        text = f"{self._fields[2]} {wording.call_text(Invoked(*self._fields))}"
        if self._ending is None:
            return f"{text} from {self._began:g} s, still open"
        outcome, result, ended = self._ending
        if result is not None:
            text += f" returned {result}"
        notes = {"ok": "", "failed": ", failed", "unknown": ", outcome unknown"}
        return f"{text} from {self._began:g} to {ended:g} s{notes[outcome]}"

    def _declare(self, outcome: str, reason: object) -> None:
        if not self._events or (self._ending is not None and self._ending[0] != outcome):
            raise RuntimeError(
                "The operation is not in progress. Declare its outcome once, inside the block of "
                "'with history.op(...) as op:', and catch the exception there."
            )
        if self._ending is None:
            self._end(outcome, reason)

    def _end(self, outcome: str, reason: object) -> None:
        history, result, status, error = self._history, None, "ok", None
        if isinstance(reason, BaseException):
            status, error = history._sim.outcome_of(reason), error_name(reason)
        elif outcome != "ok":
            status, error = "error", _label(reason)
        elif self._result is not _UNSET:
            result = value_text(self._key.value, self._result)
        with EMITTING:
            now = now_in_test(history._sim)
            self._ending = outcome, result, now
            fields = (*self._fields, result, outcome, now - self._began, status, error)
            self._events += (history._emit_returned(*fields),)
            history._judge(self, outcome)


@dataclass(slots=True)
class _Key:
    """One object of a history, with its operations in the order of their invocation."""

    value: Hashable
    label: str
    checker: Checker
    ops: list[Op] = field(default_factory=list)


@dataclass
class _Shared:
    """What keeps the histories of one simulation apart."""

    names: set[str] = field(default_factory=set)
    ids: Iterator[int] = field(default_factory=partial(count, 1))

    def claim(self, name: object) -> str:
        """Return the name for a new history."""
        if not isinstance(name, str) or not name.strip():
            raise ValueError(f"name={name!r} is invalid. Expected the name of the rule.")
        if name in self.names and name != DEFAULT_NAME:
            raise ValueError(
                f"A history named {name!r} already exists in this simulation. Use a different name."
            )
        free, numbers = name, count(2)
        while free in self.names:
            free = f"{name}_{next(numbers)}"
        self.names.add(free)
        return free


_SHARED: Final[WeakKeyDictionary[Simulation, _Shared]] = WeakKeyDictionary()


def _model_of(specification: Specification | str, initial: Any) -> Model:
    for name, model in _MODELS.items():
        if specification in (name, getattr(specifications, name)):
            return model(initial)
    if isinstance(specification, str):
        raise UnknownName.among("specification", specification, _MODELS)
    if not callable(specification):
        raise TypeError(
            f"specification={value_text(None, specification)} is invalid. Expected a function "
            f"step(state, operation, argument), or one of {', '.join(map(repr, _MODELS))}."
        )
    return FunctionModel(specification, initial)


def _label(value: object) -> str:
    if isinstance(value, str):
        text = without_keys(None, shown_text(str.__str__(value)))
        return truncated(printable(text), _LONGEST_LABEL)
    return value_text(None, value)
