"""Failure messages: near misses, blocked processes and the last events.

They are short by default and complete with ``pytest -vv``.
"""

from __future__ import annotations

import os
from collections import Counter
from typing import TYPE_CHECKING

from foundation_lab.errors import nearest
from foundation_lab.telemetry.event import catalogue
from foundation_lab.testing.clocks.run_until import is_of_a_suite
from foundation_lab.testing.configuration import current
from foundation_lab.testing.expecting.expected_event import ABSENT
from foundation_lab.testing.formatting import (
    describe_differences,
    describe_got,
    describe_record,
    describe_wanted,
    place,
    record_lines,
    seconds,
)
from foundation_lab.testing.past_events import (
    counts_since,
    first_sequence,
    latest_records,
    now_in_test,
    past_records,
)
from foundation_lab.testing.trials.trial import command, command_for

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Any

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.clocks.run_until import Ending
    from foundation_lab.testing.expecting.expected_event import Wanted

EXCERPT = 10
"""The last events that a failure message lists, so that it fits on a screen."""

EXCERPT_IN_FULL = 100
"""The same in a verbose run."""

NEAREST = 3
"""The near misses that a failure message lists."""

NEAREST_IN_FULL = 20
"""The same in a verbose run."""

LOOKED_AT = 1000
"""Number of latest events of each name that are searched for near misses."""


def compose(headline: str, *sections: list[str]) -> str:
    """Return a failure message: a headline, followed by the lines of the sections."""
    return "\n".join([headline, *(line for section in sections for line in section)])


def describe_ending(sim: Simulation, ending: Ending) -> list[str]:
    """Return why the wait ended, as lines."""
    now = seconds(now_in_test(sim))
    if not sim.telemetry.enabled:
        return [f"telemetry is disabled at t={now}, so no events can be observed"]
    if ending.kind in {"real", "unwatched"}:
        return list(ending.details)
    words = {
        "done": f"the check ended at t={now}",
        "deadline": f"the timeout expired at t={now}, with events still scheduled",
        "quiet": f"nothing is left to run at t={now}, so waiting longer would not help",
        "stopped": f"the simulation was stopped at t={now}",
        "livelock": (
            f"the clock is stuck at t={now} after more than {current().same_instant:,} steps"
        ),
        "wall": f"the wall-clock limit was reached at t={now}, before the virtual timeout",
    }
    lines = [words[ending.kind], *ending.details]
    if ending.kind == "quiet" and sim.coroutine_runner.ended_tasks:
        names = ", ".join(sim.coroutine_runner.ended_tasks[:5])
        lines.append(
            f"sim.run_async() cancelled these tasks when it returned: {names}. To keep a task "
            "running, start it with sim.task(...)."
        )
    return lines


NOTHING_KEPT = "this simulation keeps aggregates only, so its events cannot be shown"
_PREDICATE_FAILED = "all fields match, but the predicate was false at the time"
_TOO_LATE = (
    "all fields match now, but the event did not match when emitted, or arrived after the wait"
)


def near_misses(
    sim: Simulation,
    wanted: Wanted,
    since: int,
    *,
    bound: Mapping[str, Any] | None = None,
    but: Sequence[Record] = (),
    when: str = "during the wait",
    objection: Callable[[Record], str] = lambda _record: "",
    also_wanted: Sequence[Wanted] = (),
) -> list[str]:
    """Return the events since a mark that are closest to the expected one, with differences.

    `but` are events that matched other steps; the result is empty if there are no others of the
    name. `bound` has the values of the names given by `bind`, and `when` is the period since the
    mark in words. `objection` returns why an event with matching fields was rejected. The
    names that are `also_wanted` by the check are not offered as corrections.
    """
    if sim.keep != "events":
        return [NOTHING_KEPT]
    taken = {record.sequence for record in but}
    candidates = [
        record
        for record in past_records(
            sim, wanted.matches_name, since=since, most=LOOKED_AT + len(taken)
        )
        if record.sequence not in taken
    ]
    if not candidates:
        if any(record.sequence >= since and wanted.matches_name(record.name) for record in but):
            return []
        return _other_names(sim, wanted, since, but, when, also_wanted=also_wanted)
    differences = [(wanted.difference(record, bound), record) for record in candidates]
    differences.sort(key=lambda pair: (len(pair[0]), -pair[1].sequence))
    lines = [f"closest of {len(candidates)} with this name:"]
    for difference, record in differences[: NEAREST_IN_FULL if current().verbose else NEAREST]:
        lines.append(f"  {place(record)} {record.name}")
        otherwise = _TOO_LATE if wanted.where is None else _PREDICATE_FAILED
        reasons = _differing(difference, record) or [objection(record) or otherwise]
        lines += [f"      {reason}" for reason in reasons]
    return lines


def earlier(sim: Simulation, wanted: Wanted, since: int, mark: str) -> list[str]:
    """Return a line on the last matching event before a mark, if there is one.

    This ignores the predicate on the whole record, which may read state that has changed since.
    """
    if sim.keep != "events":
        return []
    before = past_records(sim, wanted.matches_name, before=since, most=LOOKED_AT)
    fitting = [record for record in before if not wanted.difference(record)]
    if not fitting:
        return []
    times = "once" if len(fitting) == 1 else f"{len(fitting)} times"
    return [f"it occurred {times} before {mark}, most recently: {describe_record(fitting[-1])}"]


def describe_simulation(sim: Simulation) -> list[str]:
    """Return the blocked processes, the seed, the command to repeat the test, the last events."""
    return [
        *waiting_processes(sim),
        f"seed {sim.seed}, {sim.name!r} at t={seconds(now_in_test(sim))}",
        *rerun_command(sim),
        *excerpt(sim),
    ]


def rerun_command(sim: Simulation) -> list[str]:
    """Return the command that repeats the running test, as one line, if there is a test.

    The fixture `sim` is named after its test and takes its seed from the option; any other
    simulation has the seed that the test gives it.
    """
    test = os.environ.get("PYTEST_CURRENT_TEST", "").rpartition(" ")[0]
    if not test:
        return []
    if is_of_a_suite(sim):
        return [f"rerun: {command(test)} --lab-virtual"]
    return [f"rerun: {command_for(test, sim) if sim.name == test else command(test)}"]


def waiting_processes(sim: Simulation, most: int | None = None) -> list[str]:
    """Return the blocked processes, except daemons, and what they wait for."""
    waiting = sim.blocked()
    if most is None:
        most = EXCERPT_IN_FULL if current().verbose else EXCERPT
    if not waiting:
        return ["no processes are waiting"]
    lines = ["waiting processes:", *(f"  {entry}" for entry in waiting[:most])]
    return [*lines, f"  ... and {len(waiting) - most} more"] if len(waiting) > most else lines


def excerpt(sim: Simulation, most: int | None = None) -> list[str]:
    """Return the last events, one per line."""
    if most is None:
        most = EXCERPT_IN_FULL if current().verbose else EXCERPT
    total = sim.telemetry.sequence - first_sequence(sim)
    if not total:
        return ["no events were emitted"]
    if sim.keep != "events":
        return [f"{total} events so far; {NOTHING_KEPT}"]
    last = latest_records(sim, most)
    return [f"last {min(most, total)} of {total} events:", *record_lines(last)]


def _differing(difference: dict[str, tuple[Any, Any]], record: Record) -> list[str]:
    lines = []
    for name, (want, got) in difference.items():
        if got is ABSENT:
            alike = nearest(name, record.fields)
            hint = f"; did you mean {' or '.join(map(repr, alike))}?" if alike else ""
            lines.append(
                f"{name}: expected {describe_wanted(want)}, but there is no such field{hint}"
            )
        else:
            lines.append(f"{name}: expected {describe_wanted(want)}, got {describe_got(got, name)}")
            lines += [f"  {line}" for line in describe_differences(name, want, got)]
    return lines


def _other_names(
    sim: Simulation,
    wanted: Wanted,
    since: int,
    taken: Sequence[Record],
    when: str,
    *,
    also_wanted: Sequence[Wanted],
) -> list[str]:
    matched = {record.sequence: record.name for record in taken if record.sequence >= since}
    names = counts_since(sim, since) - Counter(matched.values())
    if not names:
        other = "other " if matched else ""
        return [f"no {other}events occurred {when}"]
    unwanted = [name for name in names if not any(one.matches_name(name) for one in also_wanted)]
    alike = nearest(wanted.pattern, unwanted)
    common = [name for name, _ in names.most_common() if name not in alike]
    shown = [*alike, *common][:5]
    listed = ", ".join(f"{name} ×{names[name]}" for name in shown)
    more = f" and {len(names) - len(shown)} other names" if len(names) > len(shown) else ""
    may_be_typo = alike and catalogue.get(wanted.pattern) is None
    hint = f"; did you mean {' or '.join(alike)}?" if may_be_typo else ""
    return [f"no event with this name occurred {when}; saw {listed}{more}{hint}"]
