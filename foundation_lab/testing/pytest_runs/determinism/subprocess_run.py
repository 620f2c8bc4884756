"""Tests repeated in another process, where strings have other hashes."""

from __future__ import annotations

import hashlib
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

from foundation_lab.output.scratch import Scratch
from foundation_lab.testing.pytest_runs.name_conflicts import PLUGIN

if TYPE_CHECKING:
    from collections.abc import Iterator

    import pytest

    from foundation_lab.recording.recording import Recording
    from foundation_lab.testing.pytest_runs.repetitions import Round


class SubprocessRun:
    """The results of tests, given by their node ids, under another hash seed.

    All tests run in one process, which starts when the first result is requested.
    """

    def __init__(self, config: pytest.Config, nodeids: list[str]) -> None:
        self._config = config
        self._nodeids = nodeids
        self._scratch: Scratch | None = None
        self.complaint = ""

    def result(self, nodeid: str) -> tuple[str, list[Recording]] | None:
        """Return the outcome of a test and its recordings, or ``None`` if it was not run."""
        from foundation_lab.recording.recording import Recording  # noqa: PLC0415  (heavy)

        folder = self._run() / key(nodeid)
        if not (folder / "outcome.json").exists():
            return None
        kept = json.loads((folder / "outcome.json").read_text(encoding="utf-8"))
        return kept["outcome"], [
            Recording.load(folder / str(number)) for number in range(kept["recordings"])
        ]

    def _run(self) -> Path:
        if self._scratch is None:
            self._scratch = Scratch.temporary()
            self._config.add_cleanup(self._scratch.remove)
            done = subprocess.run(  # noqa: S603  (pytest, with the options of this run)
                list(self._command(str(self._scratch.folder))),
                cwd=self._config.invocation_params.dir,
                env={
                    **os.environ,
                    "PYTHONHASHSEED": other_hash_seed(),
                    "PYTHONPATH": os.pathsep.join(filter(None, sys.path)),
                },
                capture_output=True,
                errors="replace",
                check=False,
            )
            if done.returncode not in {0, 1}:
                self.complaint = (done.stdout + done.stderr)[-2000:]
        return self._scratch.folder

    def _command(self, folder: str) -> Iterator[str]:
        config = self._config
        yield from (sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider")
        yield from ("--rootdir", str(config.rootpath), f"--lab-keep={folder}")
        if config.inipath is not None:
            yield from ("-c", str(config.inipath))
        if not any(name == "foundation_lab" for name, _ in config.pluginmanager.list_name_plugin()):
            yield from ("-p", PLUGIN)  # not installed, so pytest does not load it by itself
        for plugin in config.getoption("plugins") or ():
            if plugin not in {PLUGIN, "no:cacheprovider"}:
                yield from ("-p", plugin)
        for option in ("seed", "seeds", "replay", "start", "clocks", "read-cost", "real-wait"):
            value = config.getoption(f"--lab-{option}")
            if value is not None:
                yield f"--lab-{option}={value}"
        yield from filter(config.getoption, ("--lab-virtual", "--lab-two-clocks"))
        for nodeid in self._nodeids:
            yield str(config.rootpath / nodeid)


def keep_round(folder: str, nodeid: str, done: Round, outcome: str) -> None:
    """Save the outcome and recordings of a test for the run of pytest that requested them."""
    from foundation_lab.testing.pytest_runs.determinism.comparison import recordings  # noqa: PLC0415

    place = Path(folder) / key(nodeid)
    kept = recordings(done)
    place.mkdir(parents=True, exist_ok=True)
    for number, recording in enumerate(kept):
        recording.save(place / str(number), force=True)
    text = json.dumps({"outcome": outcome, "recordings": len(kept)})
    (place / "outcome.json").write_text(text, encoding="utf-8")


def key(nodeid: str) -> str:
    """Return the folder name of a test."""
    return hashlib.blake2b(nodeid.encode(), digest_size=8).hexdigest()


def other_hash_seed() -> str:
    """Return a hash seed that differs from that of this process."""
    return "2" if os.environ.get("PYTHONHASHSEED") == "1" else "1"


def subprocess_run_of(session: Any, nodeid: str) -> SubprocessRun:
    """Return the results of all tests of a session, or of one test in a worker of pytest-xdist."""
    if hasattr(session.config, "workerinput"):
        return SubprocessRun(session.config, [nodeid])
    from foundation_lab.testing.pytest_runs.plan import is_virtual  # noqa: PLC0415

    found = getattr(session, "_foundation_lab_subprocess_run", None)
    if found is None:
        nodeids = [item.nodeid for item in session.items if is_virtual(item)]
        found = session._foundation_lab_subprocess_run = SubprocessRun(session.config, nodeids)
    return found
