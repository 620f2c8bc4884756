"""The progress of a search: one line that changes in a terminal, and a few lines in a log."""

from __future__ import annotations

import sys
from math import inf
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.testing.pytest_runs.internals import terminal_file
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    import pytest

FIRST_PAUSE: Final = 2.0
"""Seconds without a result after which a terminal shows the progress."""

REFRESH: Final = 0.25
"""Seconds between two updates of the line in a terminal."""

SHORTEST_PAUSE: Final = 10.0
"""The least seconds between two lines of a log, so that they do not bury the results."""

LONGEST_PAUSE: Final = 60.0
"""The most seconds between two lines. Some CI services end a job after ten silent minutes."""

PAUSE_GROWTH: Final = 0.25
"""Between these bounds, the pause is this share of the time so far."""


class SearchProgress:
    """Shows how far the searches are.

    Args:
        config: The configuration of pytest.
        began: The real time at which pytest began.
        budget: The seconds that it may take.

    Attributes:
        runs: The number of disturbed runs so far.
        failed: The number of tests with a finding so far.
    """

    def __init__(self, config: pytest.Config, began: float, budget: float = inf) -> None:
        self.runs = self.failed = 0
        self._config = config
        self._began = began
        self._budget = budget
        self._worker = getattr(config, "workerinput", {}).get("workerid")
        self._last = began
        self._width = 0  # of the line that a terminal shows now

    def show(self, now: float, test: str) -> None:
        """Show the progress, if that is due."""
        reporter: Any = self._config.pluginmanager.get_plugin("terminalreporter")
        is_terminal = self._worker is None and reporter is not None and reporter.isatty
        is_terminal = is_terminal and terminal_file(self._config) is not None
        if is_terminal:
            pause = REFRESH if self._width else FIRST_PAUSE
        else:
            pause = min(max(PAUSE_GROWTH * (now - self._began), SHORTEST_PAUSE), LONGEST_PAUSE)
        if now - self._last < pause or self._config.get_verbosity() < -1:
            return
        self._last = now
        line = self._line(now, test)
        if self._worker is not None:  # xdist passes on only a worker's standard error
            print(f"\n[{self._worker}] {line}", end="", file=sys.stderr, flush=True)  # noqa: T201
        elif reporter is not None:
            writer = self._config.get_terminal_writer()
            if writer.width_of_current_line:
                writer.line()
                reporter.currentfspath = None  # so that the next result names its file again
            if is_terminal:
                self._overwrite(line[: writer.fullwidth - 1])
            else:
                writer.line(line)
                writer.flush()

    def clear(self, now: float) -> None:
        """Remove the line from a terminal, before pytest shows a result there."""
        if self._width:
            self._overwrite("")
            self._last = now

    def _line(self, now: float, test: str) -> str:
        of_budget = "" if self._budget == inf else f" of {self._budget:g}"
        return (
            f"searching for races: {now - self._began:.0f}{of_budget} s, "
            f"{count_text(self.runs, 'run')}, {self.failed} failed; now at {test}"
        )

    def _overwrite(self, line: str) -> None:
        """Replace the line, unseen by pytest's writer, which counts columns."""
        file = terminal_file(self._config)
        text = line.encode("ascii", "replace").decode()  # one column each, in any encoding
        file.write(f"\r{text:{self._width}}\r")
        file.flush()
        self._width = len(text)
