"""Interrupt the replacement of a recording before each of its steps.

A step is any file operation of Python. Each one is tested in a separate process, forked before
polars starts its threads. The program prints the remaining files after each as a line of JSON.

    python -m tests.output.cut_short kill|interrupt|full FOLDER
"""

import errno
import json
import os
import shutil
import signal
import sys
from collections.abc import Callable
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

import numpy.ma  # noqa: F401  (or each fork would import it)

from foundation_lab.recording.recording import Recording
from tests.recording.models import SEED, busy

WRITING = {"open", "os.mkdir", "os.rename"}
STEPS = {*WRITING, "os.remove", "os.rmdir", "shutil.rmtree", "fcntl.flock"}
DONE, CUT = 0, 1


def cut(how: str) -> None:
    if how == "full":
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
    os.kill(os.getpid(), signal.SIGKILL if how == "kill" else signal.SIGINT)


def is_step(how: str, event: str, arguments: Any) -> bool:
    if how == "full" and event == "open":
        return bool(arguments[2] & os.O_CREAT)
    return event in (WRITING if how == "full" else STEPS)


def in_process(work: Callable[[], bool]) -> int:
    """Return how a forked process ended: `CUT` if the work returned true or was interrupted."""
    process = os.fork()
    if process == 0:
        try:
            os._exit(CUT if work() else DONE)
        except (KeyboardInterrupt, OSError):
            os._exit(CUT)
    return os.waitpid(process, 0)[1]


def save_with_notes(recording: Recording, folder: Path) -> bool:
    (recording.save(folder) / "notes.md").write_text("mine")
    return False


def save_and_cut(recording: Recording, folder: Path, how: str, last: int) -> bool:
    """Replace a recording; return whether the step number `last` was reached."""
    steps = count()

    def watch(event: str, arguments: Any) -> None:
        if is_step(how, event, arguments) and next(steps) == last:
            cut(how)

    sys.addaudithook(watch)
    recording.save(folder, force=True)
    return next(steps) > last


def state(around: Path) -> dict[str, Any]:
    """Return the names in a folder, the seed of the recording if it is complete, and the notes."""
    names = sorted(entry.name for entry in around.iterdir())
    loaded = Recording.load(around / "run")
    loaded.verify()
    notes = (around / "run" / "notes.md").read_text()
    return {"names": names, "seed": loaded.facts.seed, "notes": notes}


def main(how: str, around: Path) -> None:
    old, new = (busy(seed=seed, steps=2).recording for seed in (SEED, SEED + 1))
    in_process(lambda: save_with_notes(old, around / "old"))
    for last in count():
        here = shutil.copytree(around / "old", around / str(last) / "run")
        if in_process(partial(save_and_cut, new, here, how, last)) == DONE:
            break
    for step in range(last + 1):
        if how == "kill":
            old.save(around / str(step) / "next")  # also removes abandoned scratch folders
        sys.stdout.write(f"{json.dumps(state(around / str(step)))}\n")


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]))
