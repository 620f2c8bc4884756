"""The hooks that audit each test, and list the remaining doubts after the last one."""

from __future__ import annotations

import weakref
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import pytest

from foundation_lab.recording.recorder import WATCHERS
from foundation_lab.testing.audit_notes import taking_notes
from foundation_lab.testing.formatting import seconds
from foundation_lab.testing.plugin.audit.emitted_names import EmittedNames
from foundation_lab.testing.pytest_runs.repetitions import BENCH

if TYPE_CHECKING:
    from collections.abc import Generator, Iterator

    from foundation_lab.recording.recorder import Recorder

_OUTPUT: Final = "foundation_lab_audit"
"""The key under which a worker of xdist hands over its findings."""

_ON_PENDING_WORK: Final = (
    "Pending work may still emit a forbidden event. Let it finish inside the block, or state how "
    "long the event is forbidden, as in refute_event(..., within=60)."
)


class Audit:
    """Collects the notes of each test, and lists what they leave in doubt after the last."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._emitted = EmittedNames()
        # xdist can send only plain values: the label, event and fields of a check, and texts.
        self._unseen: set[tuple[str, str, tuple[str, ...]]] = set()
        self._open_ended: dict[str, str] = {}
        # For each recorder, a function that reads its names, and runs at the latest when it dies.
        self._of_the_test: list[weakref.finalize[Any, Any]] = []
        self._lasting: list[weakref.finalize[Any, Any]] = []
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
        """Keep the notes of a test that has passed."""
        bench = item.stash.get(BENCH, None)
        if bench is not None and bench.run is not None:  # a search has disturbed it
            return (yield)
        with taking_notes() as notes, self._creating(is_for_the_test=True):
            yield
        for text, place, pattern, fields in notes.unseen:
            self._unseen.add((self._label(text, place), pattern, fields))
        for text, place, due_in in notes.open_ended:
            reason = f"work was still pending when it ended, next due in {seconds(due_in)} s"
            self._open_ended.setdefault(self._label(text, place), reason)
        return None

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_teardown(self) -> Generator[None, None, None]:
        """Read the names that a test has recorded, and let go of its simulations."""
        try:
            return (yield)
        finally:
            while self._of_the_test:
                self._of_the_test.pop()()

    def pytest_sessionfinish(self) -> None:
        """Read the remaining names; as a worker of xdist, hand everything over."""
        for read_names in self._lasting:
            read_names()
        if (output := getattr(self._config, "workeroutput", None)) is not None:
            output[_OUTPUT] = dict(self._emitted.fields), self._unseen, self._open_ended

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        """Take over the findings of a worker of xdist, unless it has crashed."""
        fields, unseen, open_ended = getattr(node, "workeroutput", {}).get(_OUTPUT, ({}, (), {}))
        for name, of_the_event in fields.items():
            self._emitted.fields[name] |= of_the_event
        self._unseen.update(unseen)
        self._open_ended.update(open_ended)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """List the checks that the audit could not confirm."""
        lines = {f"{label}: {reason}" for label, reason in self._open_ended.items()}
        for label, pattern, fields in self._unseen:
            if reason := self._emitted.why_unseen(pattern, fields):
                lines.add(f"{label}: {reason}")
        if lines:
            terminalreporter.section("negative checks that the audit could not confirm")
        for line in sorted(lines):
            terminalreporter.write_line(line)
        if self._open_ended:
            terminalreporter.write_line(_ON_PENDING_WORK)

    def _watch(self, recorder: Recorder) -> None:
        read_names = weakref.finalize(recorder, self._emitted.add_tables, recorder.tables)
        self._new_recorders.append(read_names)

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
