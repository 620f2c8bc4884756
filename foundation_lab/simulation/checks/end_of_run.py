"""Looks for defects at the end of a run, and sends its alerts.

None of this emits an event, so it does not change the digest of the run.
"""

# ruff: noqa: PLC0415  (recordings and asyncio are slow to load, and most runs have no defect)

from __future__ import annotations

import math
import time
from collections import defaultdict
from contextlib import nullcontext
from traceback import walk_tb
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from foundation_lab._user_code.own_code import place_of_users_code
from foundation_lab.errors import EstimatedSuccess, ModelDefect, warn, warn_without_failing
from foundation_lab.simulation.checks.foreign import ForeignUse
from foundation_lab.simulation.checks.model_call import current_call
from foundation_lab.simulation.checks.plausibility import Plausibility
from foundation_lab.telemetry.masking import message_of
from foundation_lab.telemetry.muting import may_notify

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from contextlib import AbstractContextManager

    from foundation_lab.recording.manifest.followed_work import Estimate
    from foundation_lab.recording.manifest.schema import Caution, Defect
    from foundation_lab.simulation.checks.model_call import Purpose
    from foundation_lab.simulation.checks.unstarted_calls import CallWatch
    from foundation_lab.simulation.engine import Simulation

_MOST_DEFECTS_PER_KIND: Final = 10
"""Further defects are dropped, because one mistake can break each of a thousand components."""

_DIED: Final = "died of a bug"
_FAILED: Final = "had not been awaited by the end of the run, after it failed"


class Breach(NamedTuple):
    """The fields of a `Defect`, before secrets are removed from them.

    The `counterexample` continues the text. It is already masked, value by value, and the patterns
    for free text would hide ``token=734`` too. A `kind` overrides that of the other breaches.
    """

    text: str
    rule: str = ""
    time: float | None = None
    events: tuple[int, ...] = ()
    counterexample: str = ""
    kind: str = ""


class Checker(Protocol):
    """The part of a monitor's interface that `Ending` uses."""

    def end_run(self, *, warns: bool) -> list[Breach]:
        """Describe each violation that the user's code has not already retrieved."""


class Ending:
    """The checks and notifications that are due when one simulation ends.

    Attributes:
        purpose: Why the simulation runs.
        monitors: The monitors that may have a violation to report.
        rules: The number of events that tested each monitored rule; ``None`` if it forbids events.
        unsent: The callbacks that send the pending alerts of each open watch.
        defects: The defects that `conclude` has found.
        skipped: By their text, the defects of `note_skipped_work`, which need no `conclude`.
        lookups: The code of the requests that took time to return a function.
        cpu_time_at_start: The CPU time of the process when the simulation was created.
        is_drained: Whether the simulation has been drained; see `simulation.drain`.
        is_interrupted: Whether Ctrl-C ended its latest run.
        is_silent: Whether alert notifications are disabled for every run of this simulation.
        plausibility: The checks whose findings are cautions rather than defects.
        foreign_use: The check for components of other simulations.
    """

    def __init__(self, sim: Simulation) -> None:
        call = current_call()
        self.purpose: Purpose = "run" if call is None else call.purpose
        self.monitors: list[Checker] = []
        self.rules: dict[str, int | None] = {}
        self.unsent: list[Callable[[], None]] = []
        self.defects: tuple[Defect, ...] = ()
        self.skipped: dict[str, Defect] = {}
        self.lookups: set[object] = set()
        self.cpu_time_at_start = time.process_time()
        self.is_drained = False
        self.is_interrupted = False
        self.is_silent = not may_notify()  # for good, since the model may run it in another thread
        self.plausibility = Plausibility(sim)
        self.foreign_use = ForeignUse(sim)
        self._sim = sim
        self._dead: dict[Defect, list[Any]] = {}
        self._silenced: dict[Any, Exception] = {}  # the failed tasks that only `_bugs` has seen
        self._was_over = False  # nothing was scheduled at the end, so no task can be awaited
        self._calls: CallWatch | None = None if call is None else call.calls
        self._has_searched_code = False
        self._advised: set[type[Warning]] = set()

    @property
    def may_notify(self) -> bool:
        """Whether watches may send their alerts now; experiments and reruns forbid that."""
        return may_notify() and not self.is_silent

    @property
    def is_managed(self) -> bool:
        """Whether the simulation belongs to `lab`, a model function or the `sim` fixture."""
        return self._calls is not None

    @property
    def has_unawaited_tasks(self) -> bool:
        """Whether any defect is due solely to failed tasks, which the model may still await."""
        return any(map(self._is_any_unawaited, self._dead.values()))

    def awaited_tasks(self) -> tuple[int, ...]:
        """Return the positions of the `defects` whose tasks have been awaited since `conclude`."""
        dead = self._dead.items()
        awaited = (defect for defect, tasks in dead if not self._is_any_unawaited(tasks))
        return tuple(map(self.defects.index, awaited))

    def excuse_tasks(self, reason: str) -> dict[Defect, Caution]:
        """Withdraw the defects of tasks that may yet be awaited, and return a caution for each.

        `reason` says why the simulation could not be continued to find out.
        """
        from foundation_lab.recording.manifest.schema import UNAWAITED_TASK, Caution

        if self._was_over:
            return {}
        advice = f"the run was not continued to see whether it is awaited later: {reason}"
        cautions = {
            defect: Caution(UNAWAITED_TASK, defect.text.replace(_DIED, _FAILED, 1)[:-1], advice)
            for defect in self.defects
            if defect in self._dead
        }
        self.withdraw([self.defects.index(defect) for defect in cautions])
        return cautions

    def withdraw(self, positions: Sequence[int]) -> set[Defect]:
        """Remove the `defects` at the given positions, and return them."""
        withdrawn = {defect for at, defect in enumerate(self.defects) if at in positions}
        self.defects = tuple(defect for defect in self.defects if defect not in withdrawn)
        self._dead = {each: self._dead[each] for each in self._dead if each not in withdrawn}
        if (call := current_call()) is not None:
            call.defects = [defect for defect in call.defects if defect not in withdrawn]
        return withdrawn

    def note_rule(self, name: str, hits: int | None) -> None:
        """Add one of the `rules`, under the name that its defect would have."""
        (defect,) = as_defects("violation", [Breach(f"The rule '{name}' was violated", name)])
        self.rules[defect._rule or defect.text] = hits

    def advise(self, message: str, category: type[Warning]) -> None:
        """Warn of a likely oversight in the model, once per category, and not again in a replay."""
        if category not in self._advised and self.purpose in {"run", "experiment"}:
            self._advised.add(category)
            warn_without_failing(message, category)

    def note_skipped_work(self, text: str) -> None:
        """Note a call or a wait that took no virtual time, although the model meant it to."""
        if text in self.skipped or len(self.skipped) >= _MOST_DEFECTS_PER_KIND:
            return
        (self.skipped[text],) = as_defects("unstarted", [text])
        if (call := current_call()) is not None:
            call.defects.append(self.skipped[text])
        elif not (self.is_managed or self._sim.only_records):  # nothing will conclude it
            self.advise(self.skipped[text].text, ModelDefect)

    def watch_calls(self) -> None:
        """Watch for unstarted calls in later runs, as the simulation of a model function does."""
        from foundation_lab.simulation.checks.unstarted_calls import CallWatch

        self._calls = self._calls or CallWatch()
        self._has_searched_code = False

    def running(self) -> AbstractContextManager[None]:
        """Return a context manager that watches calls and waits while the simulation runs."""
        self.plausibility.watch(self._sim)
        if (call := current_call()) is not None:
            call.last_run = self._sim
        if self._calls is None:
            return nullcontext()
        if not self._has_searched_code:  # only once, because a model may run in thousands of steps
            self._has_searched_code = True
            self._calls.look_at(self._sim)
        return self._calls.watching()

    def abandon(self) -> None:
        """End a simulation that will never run, without warnings from its monitors and tasks."""
        self.is_silent, self.purpose = True, "repeat"
        self.conclude()
        loop = self._sim.coroutine_runner.loop
        for task in () if loop is None else loop.pending_tasks():
            task.get_coro().close()

    def conclude(self) -> tuple[Defect, ...]:
        """Look for defects and send the alerts; return the defects that were not known before."""
        self.foreign_use.check_waits()
        found = [
            *self._bugs(),
            *as_defects("violation", [*self._violated_rules(), *self._violated_invariants()]),
            *as_defects("unstarted", self._calls.unstarted() if self._calls else ()),
            *self.skipped.values(),
        ]
        found.sort(key=lambda defect: defect.kind == "undecided")  # summaries show the first
        new = tuple(defect for defect in found if defect not in self.defects)
        self.defects += new
        if (call := current_call()) is not None:
            call.defects += new
        while self.unsent and self.purpose == "run":
            self.unsent.pop(0)()
        return new

    def _bugs(self) -> list[Defect]:
        """Return a defect for each line at which a task or callback raised an unhandled error."""
        loop, call = self._sim.coroutine_runner.loop, current_call()
        if loop is None:
            return []
        reported: list[tuple[Any, Any]] = [
            (context.get("task") or context.get("future"), context.get("exception"))
            for context in loop.unhandled
        ]
        unawaited = self._silenced | {task: task._exception for task in loop._unseen()}
        defects: dict[str, Defect] = {}
        tasks_at: dict[str, list[Any]] = defaultdict(list)
        for task, error in [*reported, *unawaited.items()]:
            bug = _bug_in(error, self._sim.endings)
            if bug is None:
                continue
            is_task, where = hasattr(task, "get_name"), _where(bug)
            tasks_at[where].append(task)
            if is_task and call is None:
                task.exception()  # otherwise asyncio reports it again, at some later time
                if task in unawaited:
                    self._silenced[task] = error
            elif is_task and call is not None:  # the drain must see who retrieves the exception
                call.dead_tasks.append(task)
            if where not in defects and len(defects) < _MOST_DEFECTS_PER_KIND:
                who = f"The task {task.get_name()!r}" if is_task else "A callback"
                sentence = f"{who} {_DIED}{where}: {_error_text(bug)}"
                rule = f"{type(bug).__name__}{where}"
                (defects[where],) = as_defects("bug", [Breach(sentence, rule)])
        self._dead = {
            defect: tasks_at[where]
            for where, defect in defects.items()
            if all(task in unawaited for task in tasks_at[where])
        }
        self._was_over = self._sim.peek() == math.inf
        return list(defects.values())

    def _is_any_unawaited(self, tasks: Iterable[Any]) -> bool:
        """Return whether the model has yet to retrieve the exception of one of some tasks."""
        return any(task._log_traceback or task in self._silenced for task in tasks)

    def _violated_rules(self) -> Iterator[str | Breach]:
        while self.monitors:
            try:
                yield from self.monitors.pop(0).end_run(warns=self.purpose == "run")
            except Warning:  # the user has turned warnings into errors
                raise
            except Exception as error:  # noqa: BLE001  (a bug in a rule must not lose the run)
                problem = f"A rule could not be checked{_where(error)}"
                yield Breach(f"{problem}: {_error_text(error)}", problem)

    def _violated_invariants(self) -> Iterator[str | Breach]:
        if self._sim.failure is not None:  # the exception may have left a change half done
            return
        for component in list(self._sim.components.values()):
            name = f"{component.kind} {component.name!r}"
            try:
                for violation in getattr(component, "violations", list)() or ():
                    rule = f"An invariant of {name}"
                    yield Breach(f"{rule} is violated at the end: {violation}", rule)
            except Exception as error:  # noqa: BLE001  (a bug in a check must not lose the run)
                problem = f"The invariants of {name} could not be checked"
                yield Breach(f"{problem}: {_error_text(error)}", problem)


def warn_of_defects(defects: Sequence[Defect]) -> None:
    """Issue one warning for all defects of a run, unless a model function's caller will."""
    if defects and current_call() is None:
        lines = "".join(f"\n  {defect.text}" for defect in defects)
        headline = "The model is defective, so the results of this run may be wrong"
        if all(defect.kind == "undecided" for defect in defects):
            headline = "This run does not pass, because a check is undecided"
        warn(f"{headline}:{lines}", ModelDefect)


def warn_of_estimates(estimates: Sequence[Estimate]) -> None:
    """Issue one warning for all estimates of a run, unless a model function's caller will."""
    if estimates and current_call() is None:
        from foundation_lab.recording.work.estimates import caution_on

        warn_without_failing(caution_on(estimates), EstimatedSuccess)


def as_defects(kind: str, found: Iterable[str | Breach]) -> Iterator[Defect]:
    """Convert the first few distinct messages to one-line defects, with secrets removed."""
    for each in list(dict.fromkeys(found))[:_MOST_DEFECTS_PER_KIND]:
        from foundation_lab.recording.manifest.schema import COUNTEREXAMPLE, Defect

        breach = Breach(each) if isinstance(each, str) else each
        text = _as_line(breach.text).removesuffix(".") + "."
        if breach.counterexample:
            text += f"{COUNTEREXAMPLE}{breach.counterexample}."
        yield Defect(breach.kind or kind, text, _as_line(breach.rule), breach.time, breach.events)


def _as_line(text: str) -> str:
    from foundation_lab.recording.texts.secrets import without_secrets

    return without_secrets(" ".join(text.encode(errors="replace").decode().split()))


def _bug_in(error: Any, failures: tuple[type[Exception], ...]) -> Exception | None:
    """Return an exception, or the first of a group, unless it is a simulated failure."""
    if isinstance(error, BaseExceptionGroup):
        bugs = (_bug_in(each, failures) for each in error.exceptions)
        return next((bug for bug in bugs if bug is not None), None)
    return error if isinstance(error, Exception) and not isinstance(error, failures) else None


def _error_text(error: Exception) -> str:
    return f"{type(error).__name__}: {message_of(error)}".removesuffix(": ")


def _where(error: Exception) -> str:
    return place_of_users_code(walk_tb(error.__traceback__))
