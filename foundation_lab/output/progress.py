"""The progress of a run or a sweep, in a notebook or on a terminal."""

from __future__ import annotations

import html
import sys
from bisect import bisect_left
from collections.abc import Callable
from functools import partial
from threading import Lock
from time import perf_counter  # noqa: TID251  (how long the user waits; it reaches no recording)
from typing import Any, Final, Protocol, Self

from foundation_lab._shell_hints.shell import in_notebook

DELAY: Final = 1.0
"""The seconds before anything is shown."""

_PAUSE: Final = 0.5
_PAUSE_FACTOR: Final = 60
"""After drawing, the pause is at least so many times as long, which limits the cost."""

_screen: Final = Lock()


class ProgressView(Protocol):
    """What is shown below the bar."""

    def html(self) -> str:
        """Return it for a notebook."""

    def text(self) -> str:
        """Return it for a terminal."""


class Progress:
    """A bar with the remaining time, which is removed at the end of its ``with`` block.

    Nothing is shown in pipes, in worker processes, or while another bar is in use.

    Args:
        name: What is running.
        unit: What is counted, such as ``runs``.
        delay: The seconds before anything is shown, by default `DELAY`. Work that may not update
            the bar for a long time shows it at once.

    Attributes:
        is_visible: Whether there is a place to show it.
        figure: Shown below the bar; its last state remains.
    """

    def __init__(self, name: str, unit: str, *, delay: float | None = None) -> None:
        self.is_visible = False
        self.figure: ProgressView | None = None
        self._name = "".join(each if each.isprintable() else " " for each in name)
        self._unit = unit
        self._delay = DELAY if delay is None else delay
        self._display: Any = None
        self._history: list[tuple[float, float]] = []
        self._due = 0.0

    def __enter__(self) -> Self:
        workers = sys.modules.get("multiprocessing")
        has_place = in_notebook() or (sys.stderr is not None and sys.stderr.isatty())
        if has_place and not (workers and workers.parent_process()):
            self.is_visible = _screen.acquire(blocking=False)
            self._due = perf_counter() + self._delay
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if not self.is_visible:
            return
        _screen.release()
        figure = self.figure if kind is None else None
        if in_notebook():
            if figure is not None or self._display is not None:
                self._publish("" if figure is None else figure.html())
            return
        if self._display is not None:
            self._display.stop()
        if figure is not None:
            print(figure.text(), file=sys.stderr)  # noqa: T201

    def update(self, done: float, total: float, text: str = "") -> None:
        """Show that so much of the total is done, unless the last update was a moment ago.

        A `text` replaces the two numbers.
        """
        if not self.is_visible:
            return
        now = perf_counter()
        if not self._history:
            self._history.append((now, done))
        if now < self._due:
            return
        is_first = self._display is None  # it includes imports
        text = text or f"{done:,.0f} of {total:,.0f} {self._unit}"
        self._draw(min(done / total, 1) if total else 1, text + self._remaining(now, done, total))
        self._history.append((now, done))
        self._due = now + max(_PAUSE, 0 if is_first else _PAUSE_FACTOR * (perf_counter() - now))

    def state(self, share: float | None, text: str) -> None:
        """Like `update`, for work whose share says nothing about the remaining time."""
        if self.is_visible and (now := perf_counter()) >= self._due:
            self._draw(share, text)
            self._due = now + _PAUSE

    def show(self, text: str) -> None:
        """Show a text in place of the bar, for work whose end is not known."""
        if self.is_visible:
            self._draw(None, text)

    def _remaining(self, now: float, done: float, total: float) -> str:
        """Extrapolate the last two thirds of the time; the start is often slower."""
        since = now - (now - self._history[0][0]) * 2 / 3
        then, before = self._history[max(bisect_left(self._history, (since,)) - 1, 0)]
        if not before < done <= total < float("inf"):
            return ""
        seconds = (total - done) * (now - then) / (done - before)
        return f", {seconds:.0f} s left" if seconds < 120 else f", {seconds / 60:,.0f} min left"

    def _draw(self, share: float | None, text: str) -> None:
        if in_notebook():
            meter = "" if share is None else f'<progress value="{share:.3f}"></progress> '
            bar = f"{html.escape(self._name)} {meter}{html.escape(text)}"
            self._publish(f"<p>{bar}</p>{'' if self.figure is None else self.figure.html()}")
            return
        from rich.console import Console  # noqa: PLC0415  (only long runs need them)
        from rich.live import Live  # noqa: PLC0415
        from rich.text import Text  # noqa: PLC0415

        if self._display is None:
            console = Console(file=sys.stderr)
            self._display = Live(
                console=console,
                auto_refresh=False,
                transient=True,
                redirect_stdout=sys.stdout.isatty(),
            )
            self._display.start()
            console.show_cursor()  # a killed process could not restore it
        meter = "" if share is None else f"[{'#' * round(12 * share):12}] "
        lines = f"{self._name[:20]} {meter}{text}"
        below = "" if self.figure is None else f"\n{self.figure.text()}"
        self._display.update(Text(lines + below), refresh=True)

    def _publish(self, content: str) -> None:
        if self._display is None:
            self._display = _new_output(content)
        else:
            self._display(content)


def _new_output(content: str) -> Callable[[str], object]:
    """Show some HTML in a notebook, and return the function that replaces it."""
    display = sys.modules["IPython.display"].display
    if _in_widget():  # it ignores updates of its outputs, so the first bar would stay
        widget = sys.modules["ipywidgets"].HTML(content)
        display(widget)
        return partial(widget.set_trait, "value")
    handle = display({"text/html": content, "text/plain": ""}, raw=True, display_id=True)
    return lambda new: handle.update({"text/html": new, "text/plain": ""}, raw=True)


def _in_widget() -> bool:
    """Return whether a widget captures the outputs, as that of `ipywidgets.interact` does."""
    # ipywidgets has no public list of its widgets. An `Output` has a `msg_id` while it captures.
    widgets = getattr(sys.modules.get("ipywidgets.widgets.widget"), "_instances", {})
    return any(getattr(each, "msg_id", "") for each in list(widgets.values()))
