"""Plans: how the markers and options say to run a test."""

from __future__ import annotations

import math
import re
import sys
from dataclasses import dataclass
from inspect import unwrap
from types import CodeType
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab._user_code.bytecode import with_inner_code
from foundation_lab.testing.clocks import thread_origins
from foundation_lab.testing.pytest_runs.internals import why_no_fixtures
from foundation_lab.testing.pytest_runs.name_conflicts import (
    is_declared_by_others,
    is_needed_only_by,
    requested_fixtures,
    setting,
    uses_our_fixture,
)

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator
    from datetime import datetime

    from foundation_lab.testing.trials.points import FirstUseMark, Point
    from foundation_lab.testing.trials.trial import Trial

KEYS = ("seed", "seeds", "schedule", "jitter", "leaks", "failures", "search", "without")
"""The arguments of ``@pytest.mark.lab``."""

LAB = ("sim", "virtual_time")
"""The fixtures whose tests the plugin runs itself."""

BOUND = (
    "assert_any",
    "assert_condition",
    "assert_count",
    "assert_event",
    "assert_sequence",
    "assert_telemetry_any",
    "assert_telemetry_event",
    "assert_telemetry_sequence",
    "capture_events",
    "capture_telemetry",
    "monitor",
    "refute_event",
    "refute_telemetry_event",
    "wait_for",
    "wait_for_agent_registration",
    "wait_for_connection_pool_ready",
    "wait_for_coordination_completion",
    "wait_for_health_improvement",
    "wait_for_metric_threshold",
    "wait_for_process_restart",
    "wait_for_resource_cleanup",
    "wait_for_service_health",
    "wait_for_service_ready",
)
"""The functions of `foundation_lab.testing` that are also fixtures."""

RUNS = 500
"""Default number of runs of a search. Most races of small tests show in the first 100."""

DEFAULT_RUNS = "default"
"""The value of ``--lab-search`` without a number: `RUNS`, or as many as fit in a budget."""

BEFORE_A_POINT = re.compile(r"\+(?=[a-z])")
"""Separates the trial and the disturbances in the argument of ``--lab-replay``."""


@dataclass(frozen=True)
class Plan:
    """How to run a test.

    Attributes:
        trials: The trials in order; the first failure ends the test.
        leaks: The leaks that fail the test; see `foundation_lab.testing.leaks`.
        failures: Exceptions that are failures of the simulated world; see `Simulation`.
        search: The number of runs of a search of the first trial; 0 for no search.
        without: The kinds of disturbance that the search leaves out.
        points: The disturbances to replay.
        mark: Says that they are those of the first run of the test.
    """

    trials: list[Trial]
    leaks: Any
    failures: Any
    search: int = 0
    without: tuple[str, ...] = ()
    points: tuple[Point, ...] = ()
    mark: FirstUseMark | None = None


def uses_simulation(item: pytest.Item) -> bool:
    """Return whether a test has a simulation of its own from the plugin."""
    return _has_our_fixtures(item) and not runs_unchanged(item)


def runs_unchanged(item: pytest.Item) -> bool:
    """Return whether a test runs on the clock that all tests share.

    Assertions and waits do not take a test off that clock, because its application is on it.
    """
    is_wanted = item.config.getoption("--lab-virtual") or is_marked_for_search(item)
    if not is_wanted or asks_for_real_time(item):
        return False
    if not _has_our_fixtures(item):
        return True
    return is_needed_only_by(item, "sim", BOUND) and not item.stash.get(_IS_ELSEWHERE, False)


def locate_the_application(item: pytest.Item) -> None:
    """Before a test with assertions runs, find out whether its application is on the shared clock.

    It is not if its threads have started in real time, or if the test enters virtual time itself.
    A test that reads the `sequence` of events leaves that clock, too, so that they count from 0.
    """
    if not (_has_our_fixtures(item) and runs_unchanged(item)):
        return
    from foundation_lab.testing.clocks.preexisting_threads import has_a_real_application  # noqa: PLC0415

    thread_origins.begin_test(requested_fixtures(item))
    code = getattr(unwrap(getattr(item, "function", int)), "__code__", None)
    codes = with_inner_code(code) if isinstance(code, CodeType) else ()
    names = {name for inner in codes for name in (*inner.co_names, *inner.co_consts)}
    has_own_clock = not names.isdisjoint({"virtual_time", "virtual_threads", "sequence"})
    item.stash[_IS_ELSEWHERE] = has_own_clock or has_a_real_application(
        getattr(item, "fixturenames", ())
    )


_IS_ELSEWHERE = pytest.StashKey[bool]()


def _has_our_fixtures(item: pytest.Item) -> bool:
    return any(uses_our_fixture(item, name) for name in LAB)


def is_marked_for_search(item: pytest.Item) -> bool:
    """Return whether a marker asks for a search of a test."""
    markers = item.iter_markers("lab")
    return any(marker.kwargs.get("search") for marker in markers if _is_ours(item, marker))


def is_virtual(item: pytest.Item) -> bool:
    """Return whether the plugin runs a test in virtual time, so that it can repeat the test."""
    return uses_simulation(item) or runs_unchanged(item)


def asks_for_real_time(item: pytest.Item) -> bool:
    """Return whether a test has the marker ``real_time``, or anyio runs it on trio."""
    parameters = getattr(getattr(item, "callspec", None), "params", {})
    backend = {**parameters, **(getattr(item, "funcargs", None) or {})}.get("anyio_backend")
    is_of_trio = (backend[0] if isinstance(backend, tuple) else backend) == "trio"
    return is_of_trio or item.get_closest_marker("real_time") is not None


def refuse_seeds(item: Any) -> None:
    """Refuse a marker for many seeds on a test that does not use them.

    Markers of a class are accepted, because they may be meant for some of its tests only.

    Raises:
        ValueError: The test itself has such a marker.
    """
    for marker in getattr(item, "own_markers", ()):
        # Only this marker is written out: the `repr` of a user's parameters may be slow, or fail.
        if _is_ours(item, marker) and _is_count(_seeds_of(marker)):
            raise ValueError(
                why_no_fixtures(item)
                or f"{_written(marker)} has no effect, because the test does not use the 'sim' "
                "fixture. Use that fixture instead of creating a Simulation in the test."
            )


def _is_ours(item: pytest.Item, marker: pytest.Mark) -> bool:
    """Return whether a marker is ``lab`` or ``seeds``, and not the project's of the same name.

    A project that has its own ``lab`` can still give our keys to tests in virtual time.
    """
    if marker.name not in {"lab", "seeds"}:
        return False
    if not is_declared_by_others(item.config, marker.name):
        return True
    is_in_use = item.config.getoption("--lab-virtual") or _has_our_fixtures(item)
    return marker.name == "lab" and is_in_use and _has_our_keys(marker)


def _has_our_keys(marker: pytest.Mark) -> bool:
    return bool(marker.kwargs) and not marker.args and set(marker.kwargs) <= set(KEYS)


def _seeds_of(marker: pytest.Mark) -> object:
    """Return what a marker gives as the number of seeds, or ``None``."""
    if marker.name == "lab":
        return _plain(marker.kwargs["seeds"]) if "seeds" in marker.kwargs else None
    return _plain(marker.args[0]) if len(marker.args) == 1 and not marker.kwargs else None


def plan_of(item: Any) -> Plan:
    """Return the plan of a test.

    Raises:
        ValueError: A marker or an option is invalid; the message says what is valid.
    """
    from foundation_lab.testing.trials.trial import Trial  # noqa: PLC0415  (as everywhere in the plugin)

    config, said = item.config, dict(_said(item))
    leaks = said.get("leaks", setting(config, "lab_leaks"))
    _check(
        leaks in {"allow", "lost", "forbid"},
        f"leaks must be 'allow', 'lost' or 'forbid', got {leaks!r}",
    )
    failures = said.get("failures", ())
    replay = config.getoption("--lab-replay")
    if replay is not None:
        trial, mark, points = replayed(replay)
        return Plan([trial], leaks, failures, points=points, mark=mark)
    first = said.get("seed", config.getoption("--lab-seed"))
    seeds = said.get("seeds", config.getoption("--lab-seeds"))
    plain = Trial(first, said.get("schedule", "fifo"), 0, said.get("jitter", 0.0)).checked()
    trials = [plain._replace(seed=seed) for seed in range(first, first + seeds)]
    search = _runs(said.get("search"), config)
    return Plan(trials, leaks, failures, search, _kinds(said.get("without", ())))


def replayed(text: str) -> tuple[Trial, FirstUseMark | None, tuple[Point, ...]]:
    """Return the trial, the mark and the disturbances in the argument of ``--lab-replay``.

    Raises:
        ValueError: The text has another format.
    """
    from foundation_lab.testing.trials.points import FirstUseMark, Point  # noqa: PLC0415
    from foundation_lab.testing.trials.trial import Trial  # noqa: PLC0415  (as everywhere)

    trial, *points = BEFORE_A_POINT.split(text.strip())
    mark = FirstUseMark.parse(points[0]) if len(points) > 1 else None
    return Trial.parse(trial), mark, tuple(map(Point.parse, points[mark is not None :]))


def _runs(of_marker: int | None, config: pytest.Config) -> int:
    """Return the number of runs of a search: the larger one, unless the marker forbids a search."""
    if of_marker == 0:
        return 0
    of_option = config.getoption("--lab-search")
    if of_option in {None, DEFAULT_RUNS} and budget_of(config, config.option):
        return sys.maxsize
    runs = RUNS if of_option == DEFAULT_RUNS else int(of_option or 0)
    return max(RUNS if of_marker is True else of_marker or 0, runs)


def budget_of(config: pytest.Config, options: argparse.Namespace) -> float:
    """Return the seconds of the budget of a search, or 0 if there is none.

    The setting gives way to the options that run tests in another way.

    Raises:
        pytest.UsageError: The option or the setting is not a length of time.
    """
    where, given = "--lab-search-budget", options.lab_search_budget
    others = options.lab_replay, options.lab_flaky, options.lab_check_determinism, options.lab_keep
    if given is None and not any(others):
        where, given = "lab_search_budget", setting(config, "lab_search_budget")
    if given in {None, ""}:
        return 0.0
    from foundation_lab.units.quantities import HOW_TO_WRITE_SECONDS, as_seconds  # noqa: PLC0415  (as everywhere)

    seconds = as_seconds(given)
    if seconds is None or not 0 <= seconds < math.inf:
        raise pytest.UsageError(
            f"{where}={given} is not a valid duration; {HOW_TO_WRITE_SECONDS}, or 0 for no budget"
        )
    return seconds


def start_of(config: pytest.Config) -> datetime | None:
    """Return the time of day at virtual time 0 from the option, if it is set.

    Raises:
        pytest.UsageError: The option is not a date.
    """
    text = config.getoption("--lab-start")
    if text is None:
        return None
    from foundation_lab.units.clock import date_time  # noqa: PLC0415  (as everywhere)

    if (start := date_time(text)) is None:
        raise pytest.UsageError(
            f"--lab-start={text} is not a valid timestamp. Use a format such as "
            "2025-01-01T00:00:00Z."
        )
    return start


def _kinds(without: Any) -> tuple[str, ...]:
    return tuple(without) if isinstance(without, list | tuple | set | frozenset) else (without,)


def _said(item: Any) -> Iterator[tuple[str, Any]]:
    """Yield the arguments of the markers, outermost marker first."""
    for marker in reversed(list(item.iter_markers())):
        if not _is_ours(item, marker):
            continue
        if marker.name == "seeds":
            _check(
                _is_count(_seeds_of(marker)),
                f"{_written(marker)} is invalid. Pass a positive number of seeds, as in "
                "@pytest.mark.seeds(200).",
            )
            yield "seeds", _seeds_of(marker)
        else:
            yield from _checked(marker)


def _checked(marker: pytest.Mark) -> Iterator[tuple[str, Any]]:
    said = {name: _plain(value) for name, value in marker.kwargs.items()}
    _check(
        _has_our_keys(marker),
        f"{_written(marker)} is invalid. Pass keyword arguments, as in @pytest.mark.lab(seed=7, "
        f"seeds=200). Available: {', '.join(KEYS)}.",
    )
    runs = said.get("search", 0)
    for is_valid, what, example in (
        (_is_whole(said.get("seed", 0)), "an integer", "seed=7"),
        (_is_count(said.get("seeds", 1)), "a positive number of seeds", "seeds=200"),
        (isinstance(said.get("jitter", 0.0), int | float), "a fraction", "jitter=0.05"),
        (isinstance(runs, int) and runs >= 0, "a number of runs", "search=500"),
    ):
        _check(
            is_valid,
            f"{_written(marker)} is invalid. Pass {what}, as in @pytest.mark.lab({example}).",
        )
    if "without" in said:
        _check_kinds(marker)
    if "failures" in said:
        _check_failures(marker)
    yield from said.items()


def _check_kinds(marker: pytest.Mark) -> None:
    from foundation_lab.simulation.disturbances import KINDS  # noqa: PLC0415  (as everywhere)

    _check(
        all(kind in KINDS for kind in _kinds(marker.kwargs["without"])),
        f"{_written(marker)} is invalid. List the disturbances to skip, as in "
        f"@pytest.mark.lab(without=['stall', 'nap']). Available: {', '.join(KINDS)}.",
    )


def _check_failures(marker: pytest.Mark) -> None:
    from foundation_lab.simulation.calls.invocation import declared  # noqa: PLC0415  (as everywhere)

    try:
        declared(marker.kwargs["failures"])
    except (TypeError, ValueError) as error:
        raise ValueError(f"@pytest.mark.lab: {error}") from None


def _check(holds: object, message: str) -> None:
    if not holds:
        raise ValueError(message)


def _plain(value: Any) -> Any:
    from foundation_lab.units.quantities import plain  # noqa: PLC0415  (as everywhere)

    return plain(value)


def _is_whole(value: object) -> bool:
    return isinstance(value, int) and not isinstance(value, bool)


def _is_count(value: Any) -> bool:
    return _is_whole(value) and value >= 1


def _written(marker: pytest.Mark) -> str:
    given = [*map(repr, marker.args), *(f"{key}={value!r}" for key, value in marker.kwargs.items())]
    return f"@pytest.mark.{marker.name}({', '.join(given)})"
