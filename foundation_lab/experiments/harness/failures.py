"""Runs that failed: where in the user's code, and how an experiment says so."""

from __future__ import annotations

import linecache
import traceback
import warnings
from typing import TYPE_CHECKING, NamedTuple

from foundation_lab._user_code.own_code import is_installed_file
from foundation_lab._user_code.tracebacks import ENGINES, down_to_original
from foundation_lab.analytics.run_metrics.outcome import CodeLine
from foundation_lab.errors import ModelFailed
from foundation_lab.experiments.harness.settings import labels, printable
from foundation_lab.recording.manifest.schema import Caution, Defect
from foundation_lab.telemetry.masking import message_of
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from foundation_lab.analytics.run_metrics.outcome import Outcome
    from foundation_lab.experiments.harness.settings import Setting
    from foundation_lab.experiments.sweep.results import SettingRuns


class WithDefects(NamedTuple):
    """The numbers that a function returned, which cannot carry the defects of its run."""

    result: object
    defects: tuple[Defect, ...]
    cautions: tuple[Caution, ...] = ()
    rules: dict[str, int | None] = {}  # noqa: RUF012  (never changed)


class UnusableModel(ValueError):
    """A model cannot be run as it was asked to; this ends an experiment, and not only one run."""


def line_of(error: BaseException) -> CodeLine | None:
    """Return the innermost line of the user's code that an exception passed.

    If the model is itself an installed package, this is its innermost line in any such package.
    """
    own, installed = None, None
    for each in down_to_original(error):
        for frame, number in traceback.walk_tb(each.__traceback__):
            line = CodeLine(frame.f_code.co_filename, number)
            package = str(frame.f_globals.get("__name__")).partition(".")[0]
            if package in ENGINES:
                continue
            is_generated = line.file == "<string>" and package != "__main__"  # as by `dataclass`
            if is_generated or line.file.startswith("<frozen") or is_installed_file(line.file):
                installed = line
            else:
                own = line
    return own or installed


def own_line_of(error: BaseException) -> CodeLine | None:
    """Return `line_of`, if that is in one of the user's own files."""
    line = line_of(error)
    return None if line is None or line.file[0] == "<" or is_installed_file(line.file) else line


def error_text(error: BaseException) -> str:
    """Return an exception with the user's line that raised it, in place of a traceback."""
    line = own_line_of(error)
    return f"{type(error).__name__}: {message_of(error)}" + (f" ({line})" if line else "")


def warn_of_failure(name: str, setting: Setting, seed: int, outcome: Outcome) -> None:
    """Warn that a run failed, at the line of the user's code if that is known."""
    message = f"{name} failed with {_run_text(setting, seed)}: {_error_text(outcome)}"
    file, number = outcome.line or (name, 0)
    if code := linecache.getline(file, number).strip():
        message += f"\n    {code}"
    message += "\nFailed runs are excluded from all estimates."
    # Unlike `warn`, this also shows the warning if an earlier experiment gave the same one.
    warnings.warn_explicit(printable(message), ModelFailed, file, number)


def shortfall(all_runs: Sequence[SettingRuns], consequence: str | None = None) -> str:
    """Return sentences on the runs that failed or were not made; empty if all are complete.

    `consequence` replaces the clause that the figures rest on the other runs.
    """
    failed = [
        (runs.setting, seed, runs.outcomes[seed])
        for runs in all_runs
        for seed in runs.seeds
        if seed in runs.outcomes and runs.outcomes[seed].error
    ]
    planned = sum(len(runs.seeds) for runs in all_runs)
    not_made = planned - sum(len(runs.finished) for runs in all_runs)
    if not (failed or not_made):
        return ""
    of_all = f"of {count_text(planned, 'run')}"
    if not failed:
        lack = f"{not_made:,} {of_all} did not finish"
    else:
        lack = f"{len(failed):,} {of_all} failed"
        lack += f" and {not_made:,} did not finish" if not_made else ""
    rest = planned - len(failed) - not_made
    basis = f"the results are based on the other {rest:,}" if rest else "there are no results"
    text = f"{lack}, so {consequence or basis}."
    if failed:
        setting, seed, outcome = failed[0]
        text += f" First error ({_run_text(setting, seed)}): {_error_text(outcome)}"
    return printable(text if text.endswith((".", "?")) else f"{text}.")


def seeds_text(counts: Iterable[int]) -> str:
    """Return the numbers of seeds that some settings have.

    >>> seeds_text([20, 20]), seeds_text([33, 32])
    ('20 seeds', '32 to 33 seeds')
    """
    ordered = sorted(counts)
    most = count_text(ordered[-1], "seed")
    return most if ordered[0] == ordered[-1] else f"{ordered[0]:,} to {most}"


def _run_text(setting: Setting, seed: int) -> str:
    """Return the values and the seed of a run."""
    return f"{labels([setting])[0]} and seed {seed}" if setting else f"seed {seed}"


def _error_text(outcome: Outcome) -> str:
    first_line = str(outcome.error).partition("\n")[0]
    return first_line if outcome.line is None else f"{first_line} ({outcome.line})"
