"""Model functions in commands: their output, and the exit codes of their errors."""

from __future__ import annotations

import os
import sys
from contextlib import chdir, contextmanager, redirect_stdout
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from foundation_lab.cli.app import FAILED, refuse, say, warnings_said
from foundation_lab.cli.output_files import load_recording
from foundation_lab.errors import InvalidFile, SimulationFailed

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.experiments.harness.models.source import Runnable

Model = Annotated[
    Path | None,
    typer.Option(
        "--model",
        metavar="FILE.py:FUNCTION",
        help="Model function that produced the recording.",
    ),
]

_STDOUT: Final = 1
_STDERR: Final = 2


def runnable(given: Path, model: Path | None, overrides: list[str] | None) -> Runnable:
    """Return the function or the recording that a command names, or the path of its scenario."""
    from foundation_lab.experiments.harness.models.source import resolved, with_function

    with warnings_said(), users_code():
        if model is None:
            return resolved(given)
        return with_function(load_recording(given)[1], model, overrides or ())


def is_function(given: Runnable) -> bool:
    """Return whether a result of `runnable` is a function, or a run of one."""
    from foundation_lab.recording.recording import Recording

    return given.facts.scenario is None if isinstance(given, Recording) else callable(given)


def name_of(given: Path) -> str:
    """Return the name under which the results of a model are saved by default."""
    from foundation_lab.experiments.harness.models.files import reference_in

    reference = reference_in(given)
    return given.stem if reference is None else reference.name


@contextmanager
def users_code(redacted: Callable[[str], str] = str) -> Iterator[None]:
    """Run a model with its output on stderr, and end the command if it raises an exception.

    Python's own exit code would be 1, which means a missed objective.
    """
    from foundation_lab.experiments.harness.failures import error_text, own_line_of

    try:
        with chdir(Path.cwd()), _output_on_stderr():
            yield
    except (typer.Exit, InvalidFile, SimulationFailed):
        raise
    except (Exception, SystemExit) as error:  # the user's function may raise anything
        if own_line_of(error):
            say(f"error: {redacted(error_text(error))}")
            raise typer.Exit(FAILED) from None
        if isinstance(error, TypeError | ValueError):
            refuse(str(error))
        raise


@contextmanager
def _output_on_stderr() -> Iterator[None]:
    """Keep stdout for the results, also from the worker processes that the block starts."""
    sys.stdout.flush()
    original = os.dup(_STDOUT)
    os.dup2(_STDERR, _STDOUT)
    try:
        with redirect_stdout(sys.stderr):
            yield
    finally:
        os.dup2(original, _STDOUT)
        os.close(original)
