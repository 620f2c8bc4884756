"""Artifacts of a failed test: its recordings, HTML reports and failure message."""

from __future__ import annotations

import hashlib
import re
from pathlib import Path
from typing import TYPE_CHECKING

from foundation_lab.output.reservation import expanded
from foundation_lab.testing.trials.trial import command_for

if TYPE_CHECKING:
    import pytest

    from foundation_lab.simulation.engine import Simulation


def keep_failure(
    folder: str, nodeid: str, report: pytest.TestReport, sims: list[Simulation]
) -> None:
    """Save the recordings and the message of a failed test, and add their paths to its report.

    Each test gets a folder of its own inside `folder`.
    """
    place = expanded(folder) / folder_name(nodeid)
    text = "\n\n".join([report.longreprtext, *(f"-- {a} --\n{b}" for a, b in report.sections)])
    kept = [str(place), f"  {report.when}.txt"]
    try:
        place.mkdir(parents=True, exist_ok=True)
        (place / f"{report.when}.txt").write_text(text + "\n", encoding="utf-8")
        for number, sim in enumerate(sims, 1):
            kept += _keep(place, f"-{number}" if len(sims) > 1 else "", sim, nodeid)
    except Exception as error:  # noqa: BLE001  (a failed save must not break the report)
        kept = [f"{place}: could not save all artifacts: {type(error).__name__}: {error}"]
    report.sections.append(("artifacts", "\n".join(kept)))


def _keep(place: Path, suffix: str, sim: Simulation, nodeid: str) -> list[str]:
    from foundation_lab.reporting.report import write_report  # noqa: PLC0415  (heavy)

    recording = sim.recording
    recording.save(place / f"recording{suffix}", force=True)
    again = command_for(nodeid, sim)
    write_report(recording, place / f"report{suffix}.html", command=again)
    return [f"  recording{suffix}/", f"  report{suffix}.html"]


def folder_name(nodeid: str) -> str:
    """Return a readable and unique folder name for a test."""
    path, _, test = nodeid.partition("::")
    readable = re.sub(r"[^\w.=-]+", "_", f"{Path(path).stem}_{test}")
    return f"{readable[:80]}-{hashlib.blake2b(nodeid.encode(), digest_size=4).hexdigest()}"
