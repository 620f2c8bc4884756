"""The story of a failure: the steps around each disturbance, with their source lines."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.testing.searching.hangs import Wait

BEFORE: Final = 3
"""Steps shown before a marked one."""

AFTER: Final = 8
"""Steps shown after a marked one."""

MOST_WAITS: Final = 12
"""Places shown at which tasks or threads wait."""

WIDTH: Final = 130
"""Length above which a line continues with its source on the next one."""


class Step(NamedTuple):
    """A line of a story.

    Attributes:
        time: Virtual seconds since the test function began.
        actor: The task, thread or host.
        words: What it does.
        source: The line of code that it runs or waits at.
        mark: ``>`` for a disturbance, ``<`` for its end, ``!`` for a fault of Python, else a space.
        about: The object that a thread's line works on.
    """

    time: float
    actor: str
    words: str
    source: str = ""
    mark: str = " "
    about: object = None


def short_story(steps: list[Step]) -> list[str]:
    """Return the steps around the marked ones; of threads, only those on the same objects."""
    objects = {id(None), *(id(step.about) for step in steps if step.mark != " ")}
    related = [step for step in steps if id(step.about) in objects]
    marks = [number for number, step in enumerate(related) if step.mark != " "]
    near = {number for mark in marks for number in range(mark - BEFORE, mark + AFTER + 1)}
    shown = [(number, step) for number, step in enumerate(related) if number in near]
    width = max((len(step.actor) for _, step in shown), default=0)
    lines: list[str] = []
    last = -1
    for number, step in shown:
        if lines and number > last + 1:
            lines.append("  ...")
        head = f"{step.mark} {step.time:7.3f}  {step.actor:{width}}  {step.words}"
        lines.append(_with_source(head, step.source))
        last = number
    return lines


def wait_lines(waits: list[Wait]) -> Iterator[str]:
    """Yield a line for each place at which tasks or threads wait."""
    actors: dict[tuple[str, str], list[str]] = {}
    for wait in waits:
        actors.setdefault((wait.calls, wait.source), []).append(wait.actor)
    for (calls, source), names in list(actors.items())[:MOST_WAITS]:
        who = ", ".join(names) if len(names) <= 3 else f"{names[0]} and {len(names) - 1} others"
        yield _with_source(f"  {who} in {calls}", source)
    if len(actors) > MOST_WAITS:
        yield f"  ... and {len(actors) - MOST_WAITS} more places"


def _with_source(head: str, source: str) -> str:
    if not source:
        return head
    separator = "  " if len(head) + len(source) < WIDTH else "\n" + " " * 15
    return f"{head}:{separator}{source[:WIDTH]}"
