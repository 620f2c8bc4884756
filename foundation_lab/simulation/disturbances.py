"""The points at which a search for bugs may disturb a run.

The search in `foundation_lab.testing.races` reruns a test, each time with a few disturbances
that can occur in production. It sets ``sim.disturber``, which is otherwise ``None``. Code that can
carry out a disturbance offers it to that object:

```python
disturber = sim.disturber
if disturber is not None and disturber.disturbs("refuse", (host,), "network", "is refused"):
    error = ConnectionRefusedError()
    disturber.excuse(error)
    raise error
```

Event loops and threads only report their steps; the search derives its own points from these.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.simulation.coroutines import TimerHandle, VirtualLoop

KINDS: Final = (
    *("expire", "stall"),
    *("hold", "nap"),
    "overtake",
    *("reset", "refuse", "delay", "split", "crash"),
)
"""The kinds of disturbance: of event loops, of threads, of processes, and of the network."""

TURN: Final = "its turn"
"""Description of the wait of a thread that a search holds up."""


class Disturber(Protocol):
    """Decides at each point whether the run is disturbed there, and keeps the story of the run."""

    @property
    def has_disturbed(self) -> bool:
        """Whether the run has been disturbed so far."""

    def disturbs(
        self, kind: str, place: tuple[object, ...], actor: str, story: str | Callable[[], str]
    ) -> bool:
        """Offer a point; if the answer is true, the caller must carry out the disturbance.

        A point is identified by `kind`, `place`, `actor` and how often these were offered before.

        Args:
            kind: One of `KINDS`.
            place: The situation, without time and actor. The search spreads its runs evenly over
                places. Its ``repr`` must be the same in every process: use texts, bytes and
                numbers, but no addresses of objects, absolute paths or ephemeral ports.
            actor: The name of the task, thread or host, or ``network``.
            story: What happens, as a sentence that continues the actor's name. A function is called
                only if the text is needed.
        """

    def excuse(self, error: BaseException | Callable[[BaseException], bool]) -> None:
        """Declare an error that a disturbance injects, or a function that recognises it.

        A test that fails with this error, or with one caused by it, has found no bug.
        """

    def note(self, actor: str, story: str | Callable[[], str]) -> None:
        """Add a step that is not a disturbance to the story, such as the restart of a host."""

    def timer_set(self, loop: VirtualLoop, handle: TimerHandle) -> None:
        """Report a timer for a later instant; the code that sets it is on the stack."""

    def before_callback(self, loop: VirtualLoop, handle: Any) -> None:
        """Report that a loop is about to run a handle, or to wake `SleepingTasks`."""

    def after_callback(self, loop: VirtualLoop, handle: Any) -> None:
        """Report that it has done so. The loop may be blocked here."""

    def exception_logged(self, context: dict[str, Any]) -> None:
        """Report what the exception handler of a loop receives."""

    def thread_added(self) -> None:
        """Report that the caller has started a virtual thread, or resumed a parked one."""

    def thread_runs(self) -> None:
        """Report that the calling virtual thread begins, or continues after a wait."""
