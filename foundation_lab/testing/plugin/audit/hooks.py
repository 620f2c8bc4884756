"""The hooks that audit each test, and list the remaining doubts after the last one."""

from __future__ import annotations

import weakref
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import pytest

from foundation_lab.recording.recorder import WATCHERS
from foundation_lab.testing.audit_notes import taking_notes
from foundation_lab.testing.expecting.pending import pending_expectations
from foundation_lab.testing.following.real_time import real_time_of
from foundation_lab.testing.plugin.audit.emitted_names import EmittedNames
from foundation_lab.testing.plugin.audit.running_on import run_on
from foundation_lab.testing.plugin.repetitions import BENCH

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator

    from foundation_lab.recording.recorder import Recorder
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.testing.audit_notes import OpenEnded
    from foundation_lab.testing.plugin.repetitions import Bench

_OUTPUT: Final = "foundation_lab_audit"
"""The key under which a worker of xdist hands over its findings."""

_HAS_RUN_ON: Final = (
    "The test ended with a negative check, so the audit let the application run on before the "
    "teardown. To prevent that, end with refute_event(..., within=...) instead."
)
"""A section for the report of a failure, which the extra time may have caused in a fixture."""


class Audit:
    """Runs on after each test, and lists what the audit could not confirm after the last."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._emitted = EmittedNames()
        # xdist can send only plain values: the label, event and fields of a check, and lines.
        self._unseen: set[tuple[str, str, tuple[str, ...]]] = set()
        self._cut_short: set[str] = set()
        # For each recorder, a function that reads its names, and runs at the latest when it dies.
        self._of_the_test: dict[int, weakref.finalize[Any, Any]] = {}
        self._lasting: dict[int, weakref.finalize[Any, Any]] = {}
        self._new_recorders = self._lasting
        WATCHERS.append(self._watch)
        config.add_cleanup(lambda: WATCHERS.remove(self._watch))

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(
        self, fixturedef: pytest.FixtureDef[Any]
    ) -> Generator[None, object, object]:
        """Note which simulations a fixture creates for one test, and which for several."""
        with self._creating(is_for_the_test=fixturedef.scope == "function"):
            return (yield)

    @pytest.hookimpl(wrapper=True, trylast=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, None, None]:
        """Let the applications of a test that has passed run on."""
        bench = item.stash.get(BENCH, None)
        if bench is not None and bench.run is not None:  # a search has disturbed it
            return (yield)
        with taking_notes() as notes, self._creating(is_for_the_test=True):
            yield
        for text, place, pattern, fields in notes.unseen:
            self._unseen.add((self._label(text, place), pattern, fields))
        # After a later event, the test has gone on, and may well have provoked the forbidden one.
        final = [each for each in notes.open_ended if each.sequence == each.sim.telemetry.sequence]
        for sim in dict.fromkeys(check.sim for check in final):
            self._run_on(sim, [check for check in final if check.sim is sim], bench)
        return None

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_teardown(self) -> Generator[None, None, None]:
        """Read the names that a test has recorded, and let go of its simulations."""
        try:
            return (yield)
        finally:
            while self._of_the_test:
                self._of_the_test.popitem()[1]()

    def pytest_sessionfinish(self) -> None:
        """Read the remaining names; as a worker of xdist, hand everything over."""
        for read_names in self._lasting.values():
            read_names()
        if (output := getattr(self._config, "workeroutput", None)) is not None:
            output[_OUTPUT] = dict(self._emitted.fields), self._unseen, self._cut_short

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        """Take over the findings of a worker of xdist, unless it has crashed."""
        fields, unseen, cut_short = getattr(node, "workeroutput", {}).get(_OUTPUT, ({}, (), ()))
        for name, of_the_event in fields.items():
            self._emitted.fields[name] |= of_the_event
        self._unseen.update(unseen)
        self._cut_short.update(cut_short)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """List the checks that the audit could not confirm."""
        lines = set(self._cut_short)
        for label, pattern, fields in self._unseen:
            if reason := self._emitted.why_unseen(pattern, fields):
                lines.add(f"{label}: {reason}")
        if lines:
            terminalreporter.section("negative checks that the audit could not confirm")
        for line in sorted(lines):
            terminalreporter.write_line(line)

    def _run_on(self, sim: Simulation, checks: list[OpenEnded], bench: Bench | None) -> None:
        if real_time_of(sim).is_in_charge or sim.telemetry.sealed or sim.stopped:
            return
        if bench is not None and sim is bench.clock:
            problem = _why_more_time_matters(sim, bench)
        else:
            is_shared = id(sim.recorder) not in self._of_the_test
            problem = "other tests share its simulation" if is_shared else None
        if problem is None and bench is not None:
            bench.notes.append(("audit", _HAS_RUN_ON))
        problem = f"did not run on, because {problem}" if problem else run_on(sim, checks)
        for check in checks if problem else ():
            self._cut_short.add(f"{self._label(check.text, check.place)}: {problem}")

    def _watch(self, recorder: Recorder) -> None:
        read_names = weakref.finalize(recorder, self._emitted.add_tables, recorder.tables)
        self._new_recorders[id(recorder)] = read_names

    @contextmanager
    def _creating(self, *, is_for_the_test: bool) -> Iterator[None]:
        outer = self._new_recorders
        self._new_recorders = self._of_the_test if is_for_the_test else self._lasting
        try:
            yield
        finally:
            self._new_recorders = outer

    def _label(self, check: str, place: tuple[str, int]) -> str:
        path, root = Path(place[0]), self._config.rootpath
        shown = path.relative_to(root) if path.is_relative_to(root) else path
        return f"{shown.as_posix()}:{place[1]}: {check}"


def _why_more_time_matters(sim: Simulation, bench: Bench) -> str | None:
    """Return what the `sim` fixture would judge differently at its teardown after a longer run."""
    monitors: list[Any] = sim._ending.monitors
    if sim._objectives:
        return "that would change the objectives"
    if bench.plan.leaks == "forbid":
        return "that would change the leaks"
    if pending_expectations(sim) or any(monitor._awaits_events for monitor in monitors):
        return "another check is still waiting"
    return None
