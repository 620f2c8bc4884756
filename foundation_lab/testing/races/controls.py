"""Control runs: whether a failure shows a race, or only an assumption of the test.

A race needs a disturbance at the right moment. A test that fails wherever the disturbance falls
rather assumes that it never happens: that work ends in time, or that connections hold.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.testing.trials.points import SKIP, Point, Site

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from foundation_lab.testing.races.failures import RunFailure
    from foundation_lab.testing.races.run import Outcome, RunSurvey, Taken

PAUSES: Final = frozenset({"stall", "nap", "delay"})
"""The kinds of disturbance that only take time."""

BREAKS: Final = frozenset({"reset", "refuse"})
"""The kinds that break a connection although the test has not asked for it."""

CONTROLS: Final = 5
"""The most control runs for one question."""

STUCK: Final = frozenset({"DeadlockError", "LivelockError"})
"""The errors of a test that would never end."""

LONGEST_DELAY: Final = 1.0
"""Seconds by which pauses can delay a timeout: three times what the pauses of a run can add."""

SLOW_MACHINE: Final = (
    "This failure depends on the machine's speed: a pause is enough to trigger it. If the test "
    "checks timing on purpose, mark it with @pytest.mark.lab(without={kinds})"
)

BUSY_MACHINE: Final = (
    "This failure is triggered by a pause, which can occur on a busy machine. It is not just a "
    "missed time limit, so it is probably a bug. If the test must never be paused, mark it with "
    "@pytest.mark.lab(without={kinds})"
)

LATE_THREAD: Final = (
    "This failure depends on the machine's speed: a thread that starts late is enough to trigger "
    "it. If the test relies on thread order, mark it with @pytest.mark.lab(without=['hold', "
    "'nap'])"
)

ASSUMED_LIMIT: Final = (
    "This failure may depend only on the machine's speed: the timeout at {line} {how}. If the "
    "test relies on that timeout, mark it with @pytest.mark.lab(without=['expire']). Otherwise, "
    "fix the code to handle the cancellation."
)

FREE_THREADING: Final = (
    "This thread switch may require free-threaded Python. With the GIL, threads switch only at "
    "calls and in loops, and neither occurs just before {lines}"
)


class Excuse(NamedTuple):
    """Why a failure may be no bug.

    Attributes:
        note: The reason, and the remedy.
        is_only_slowness: Whether a slow machine is enough to break one of the test's assertions.
    """

    note: str
    is_only_slowness: bool = False


class Controls:
    """Judges shrunk failures by runs with a single disturbance at other points.

    Args:
        plain: The run without disturbances.
        outcome_with: Returns the outcome of a run with disturbances at some points.
    """

    def __init__(
        self, plain: RunSurvey, outcome_with: Callable[[tuple[Point, ...]], Outcome]
    ) -> None:
        self._plain = plain
        self._outcome_with = outcome_with

    def is_only_the_fault(self, failure: RunFailure, outcome: Outcome) -> bool:
        """Return whether a failure is the right answer of correct code to the injected faults."""
        return self._assumes_sound_connections(outcome) or self._gives_up(failure, outcome)

    def _assumes_sound_connections(self, outcome: Outcome) -> bool:
        """Return whether a connection broke in a test that is not written to survive that.

        Such a test lets the error through in some control runs, and passes in few. What it asserts
        after a break that it has not noticed means nothing.
        """
        if not any(point.kind in BREAKS for point in outcome.points):
            return False
        offered = [point for point, _ in self._offered() if point.kind in BREAKS]
        controls = self._sample(offered)
        passed = sum(control.failure is None for control in controls)
        return any(control.is_excused for control in controls) and 2 * passed <= len(controls)

    def _gives_up(self, failure: RunFailure, outcome: Outcome) -> bool:
        """Return whether a failure needs several faults because they use up all attempts.

        Then a function that waits for the limited work raises an error of its own, or the test
        fails with the same words if as many connections are refused, so that no work is done.
        """
        kinds = {point.kind for point in outcome.points}
        if failure.is_hang or len(outcome.points) < 2 or not kinds <= {"expire", *BREAKS}:
            return False
        callers = self._plain.callers.get(_repeated_limit(outcome), ())
        if failure.is_deliberate and failure.function in callers:
            return True
        refusal = next((point for point, _ in self._offered() if point.kind == "refuse"), None)
        if refusal is None:
            return False
        attempts = range(1, len(outcome.points) + 1)
        outage = self._outcome_with(tuple(refusal._replace(nth=nth) for nth in attempts))
        return failure.is_like(outage.failure) and outage.message == outcome.message

    def doubt(self, failure: RunFailure, outcome: Outcome) -> Excuse | None:
        """Return what a failure needs, if that may be only a slow machine or free threading."""
        kinds = {point.kind for point in outcome.points}
        if kinds <= PAUSES:
            is_slowness = self._is_only_late(failure, outcome)
            note = SLOW_MACHINE if is_slowness else BUSY_MACHINE
            return Excuse(note.format(kinds=sorted(kinds | {"stall", "nap"})), is_slowness)
        if not failure.is_hang:
            line = _repeated_limit(outcome)
            if line is not None and self._needs_the_work(outcome.taken[0], len(outcome.points)):
                often = (
                    f"expired {len(outcome.points)} times for one task, possibly on every attempt"
                )
                return Excuse(ASSUMED_LIMIT.format(line=line, how=often), _is_a_complaint(failure))
            for taken in outcome.taken:
                if taken.point.kind == "expire" and (reliance := self._reliance(failure, taken)):
                    note = ASSUMED_LIMIT.format(line=taken.subject[1], how=reliance)
                    return Excuse(note, self._is_only_the_limit(failure, taken))
            may_be_late = kinds <= PAUSES | {"hold"} and not self._has_waited_in_vain(outcome)
            if may_be_late and self._needs_only_a_late_thread(failure, "hold"):
                return Excuse(LATE_THREAD, _is_a_complaint(failure))
        if outcome.beyond_the_gil:
            return Excuse(FREE_THREADING.format(lines=" and ".join(outcome.beyond_the_gil)))
        return None

    def _is_only_late(self, failure: RunFailure, outcome: Outcome) -> bool:
        """Return whether pauses have only made the test miss a time that it expects.

        That is not so if the code crashes, if it is stuck for longer than the pauses explain, or if
        a thread must nap at the right line. A timer that is due at the right step looks the same as
        one that the test has not waited for, unless the code crashes or is stuck.
        """
        if failure.error in STUCK or not (failure.is_hang or _is_a_complaint(failure)):
            return False
        if failure.is_hang and self._has_waited_in_vain(outcome):
            return False
        naps = [taken for taken in outcome.taken if taken.point.kind == "nap"]
        return all(self._may_nap_anywhere(failure, nap) for nap in naps)

    def _has_waited_in_vain(self, outcome: Outcome) -> bool:
        """Return whether a run took longer than its pauses explain, as after a lost wake-up."""
        return outcome.elapsed - self._plain.outcome.elapsed > LONGEST_DELAY

    def _may_nap_anywhere(self, failure: RunFailure, nap: Taken) -> bool:
        """Return whether a nap is between the test's own lines, or need not be where it is."""
        if nap.actor == "main" and _file_of(nap.subject[1]) == _file_of(failure.line):
            return True
        if self._needs_only_a_late_thread(failure, "nap"):
            return True
        offered = self._offered(("nap",))
        controls = self._sample([point for point, (_, actor) in offered if actor == nap.actor])
        return 2 * sum(failure.is_like(control.finding) for control in controls) > len(controls)

    def _is_only_the_limit(self, failure: RunFailure, expiry: Taken) -> bool:
        """Return whether a test that relies on a limit fails of its expiry, and of no bug.

        It must fail in the same way if the limited work does not even begin, or else with the
        timeout of a helper. Another assertion may show what the cancellation has left behind.
        """
        line = expiry.subject[1]
        if line in self._plain.ran_out:
            return _is_a_complaint(failure)
        gives_up = failure.is_deliberate or failure.error == "Failed"
        if gives_up and failure.function in self._plain.callers.get(line, ()):
            return True
        without = self._without_work(expiry, 1).failure
        is_of_a_helper = _file_of(line) not in {"", _file_of(failure.line)}
        is_uncaught = is_of_a_helper and without is not None and without.error == "TimeoutError"
        return _is_a_complaint(failure) and (failure.is_like(without) or is_uncaught)

    def _reliance(self, failure: RunFailure, expiry: Taken) -> str | None:
        """Return the evidence that the test relies on when a limit expires, if there is any.

        Such a test also fails without the limited work and if the limit expires at once, and either
        at most other moments, too, or in a function that waits for that work.
        """
        line = expiry.subject[1]
        if line in self._plain.ran_out:
            return "also expires in the undisturbed run, only later"
        if not self._needs_the_work(expiry, times=1):
            return None
        same_limit = expiry.subject, expiry.actor
        sampled = self._sample([point for point, whose in self._offered() if whose == same_limit])
        controls = [control for control in sampled if control.has_cut_work_short]
        if not controls or controls[0].finding is None:
            return None
        failed = sum(control.finding is not None for control in controls)
        if failure.function in self._plain.callers.get(line, ()) or 2 * failed > len(controls):
            return f"failed the test at {failed} of {len(controls)} arbitrary expiry times"
        return None

    def _needs_the_work(self, expiry: Taken, times: int) -> bool:
        """Return whether the test fails if the work under a limit does not even begin, some times.

        If it passes, the harm of an expiry comes from the code that was cancelled.
        """
        skipped = self._without_work(expiry, times)
        return skipped.failure is not None or not skipped.taken

    def _without_work(self, expiry: Taken, times: int) -> Outcome:
        site = Site(SKIP, expiry.subject[1:], expiry.actor)
        return self._outcome_with(tuple(Point(site.name, nth + 1) for nth in range(times)))

    def _needs_only_a_late_thread(self, failure: RunFailure, kind: str) -> bool:
        """Return whether the test also fails with a hold or a nap before a thread's first line."""
        first_lines = self._plain.first_lines
        controls = self._sample(
            [
                Point(site.name, 1).of_kind(kind)
                for site in first_lines
                if site.offers or kind == "nap"
            ]
        )
        return any(failure.is_like(control.finding) for control in controls)

    def _offered(
        self, kinds: Collection[str] = ("expire", *BREAKS)
    ) -> list[tuple[Point, tuple[object, str]]]:
        """Return the points of the plain run, roughly in order, with subject and actor."""
        return [
            (Point(site.name, nth), (site.subject, actor))
            for (_, _, actor), site in self._plain.sites.items()
            if site.kind in kinds
            for nth in range(1, site.offers + 1)
        ]

    def _sample(self, points: list[Point]) -> list[Outcome]:
        """Return the outcomes with the first of some points, and with others at even distances."""
        distance = (len(points) - 1) // CONTROLS + 1
        return [self._outcome_with((point,)) for point in points[:: max(distance, 1)]]


def _is_a_complaint(failure: RunFailure) -> bool:
    """Return whether the test has not got what it expects, as opposed to a crash of the code.

    An assertion counts as a crash unless it is in a test, or in a file that is named after tests.
    """
    is_of_the_test = failure.function.rpartition(".")[2].startswith("test")
    is_of_a_helper = failure.error == "AssertionError" and "test" in failure.line
    is_timeout = "timeout" in failure.error.lower() or failure.error == "Empty"
    return is_of_the_test or is_of_a_helper or is_timeout or failure.error == "Failed"


def _file_of(line: object) -> str:
    return str(line).rpartition(":")[0]


def _repeated_limit(outcome: Outcome) -> object | None:
    """Return the line of a limit if the disturbances are several expiries of it in one task."""
    taken = outcome.taken
    is_repeated = len(taken) > 1 and len({(one.subject, one.actor) for one in taken}) == 1
    return taken[0].subject[1] if is_repeated and taken[0].point.kind == "expire" else None
