"""The story of a failure: the steps around each disturbance, with their source lines."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.testing.races.accesses import access_of

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import CodeType

    from foundation_lab.testing.pytest_runs.hangs import WaitSite

BEFORE: Final = 3
"""Steps shown before a marked one."""

AFTER: Final = 8
"""Steps shown after a marked one."""

OF_OTHERS: Final = 8
"""Lines shown of the threads that ran while one was held."""

MOST_WAITS: Final = 12
"""Places shown at which tasks or threads wait."""

WIDTH: Final = 130
"""Length above which a line continues with its source on the next one."""


class ThreadLine(NamedTuple):
    """A line that a thread runs.

    Attributes:
        code: Its function.
        number: Its number.
        owner: Stands for the object whose method that is, or else for the function.
        caller: The same for the calling function, if it is under test.
    """

    code: CodeType
    number: int
    owner: object
    caller: object

    def is_within(self, held: ThreadLine) -> bool:
        """Return whether it works on the object of a held line, or on that of its caller."""
        return self.owner is held.owner or self.owner is held.caller


class StoryStep(NamedTuple):
    """A line of a story.

    Attributes:
        time: Virtual seconds since the test function began.
        actor: The task, thread or host.
        words: What it does.
        source: The line of code that it runs or waits at.
        mark: ``>`` for a disturbance, ``<`` for its end, ``!`` for an error, else a space.
        line: The line, if the actor is a thread.
    """

    time: float
    actor: str
    words: str
    source: str = ""
    mark: str = " "
    line: ThreadLine | None = None


def short_story(steps: list[StoryStep]) -> list[str]:
    """Return the steps around the marked ones, and both sides of each hold of a thread."""
    of_loops = [index for index, step in enumerate(steps) if step.line is None or step.mark != " "]
    shown: set[int] = set()
    for position, index in enumerate(of_loops):
        if steps[index].mark != " ":
            shown.update(of_loops[max(position - BEFORE, 0) : position + AFTER + 1])
        if steps[index].mark == ">" and steps[index].line is not None:
            shown.update(_both_sides(steps, index))
    width = max((len(steps[index].actor) for index in shown), default=0)
    lines: list[str] = []
    for previous, index in pairwise([-1, *sorted(shown)]):
        step = steps[index]
        if lines and any(_is_missed(one, step) for one in steps[previous + 1 : index]):
            lines.append("  ...")
        head = f"{step.mark} {step.time:7.3f}  {step.actor:{width}}  {step.words}"
        lines.append(_with_source(head, step.source))
    return lines


def _is_missed(hidden: StoryStep, following: StoryStep) -> bool:
    """Return whether a hidden step leaves a gap; a thread's lines on other objects leave none."""
    if hidden.line is None:
        return True
    return following.line is not None and hidden.line.owner is following.line.owner


def _both_sides(steps: list[StoryStep], hold: int) -> list[int]:
    """Return the held thread's steps around a hold, and those of others on the same things."""
    lines = {index: step.line for index, step in enumerate(steps) if step.line is not None}
    held = lines[hold]
    own = [index for index in lines if steps[index].actor == steps[hold].actor]
    end = next((index for index in own if index > hold), len(steps))
    on_the_object = [index for index in own if lines[index].is_within(held)]
    before = [index for index in on_the_object if index < hold][-BEFORE:]
    after = [index for index in on_the_object if index >= end][: BEFORE + 1]
    around = [*before, hold, *after]
    things = {name for index in around for name in access_of(*lines[index][:2]).used}
    firsts: dict[object, int] = {}
    for index, line in lines.items():
        if hold < index < end:
            firsts.setdefault((steps[index].actor, line.code, line.number), index)
    weights = {index: _weight(lines[index], held, things) for index in firsts.values()}
    weightiest = sorted(filter(weights.get, weights), key=weights.__getitem__, reverse=True)
    return [*around, *weightiest[:OF_OTHERS]]


def _weight(line: ThreadLine, held: ThreadLine, things: set[str]) -> int:
    """Return how much another thread's line has to do with a held one; 0 for nothing."""
    access = access_of(line.code, line.number)
    is_on_the_object = line.is_within(held)
    is_nearby = is_on_the_object or line.code.co_filename == held.code.co_filename
    uses_a_thing = not access.used.isdisjoint(things)
    changes_a_thing = not access.changed.isdisjoint(things)
    signs = is_on_the_object, line.code is held.code, uses_a_thing and is_nearby, changes_a_thing
    return sum(signs) + (changes_a_thing and is_nearby)


def wait_lines(waits: list[WaitSite]) -> Iterator[str]:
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
