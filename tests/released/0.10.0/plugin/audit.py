"""An audit passes a negative check that holds, and fails one that ended too early."""

import subprocess
import sys

import pytest

SOURCE = """
from foundation_lab.testing import refute_event

def test_silence(sim):
    sim.call_at({time}, lambda: sim.telemetry.emit("oven.burnt"))
    with refute_event(sim, "oven.burnt"):
        pass
"""


@pytest.mark.parametrize(
    ("option", "time", "exit_code"),
    [("--lab-strict", 30, 0), ("--lab-audit", 30, 1), ("--lab-audit", 300, 0)],
)
def test_audit_runs_on_for_a_minute(tmp_path, option, time, exit_code):
    (tmp_path / "test_oven.py").write_text(SOURCE.format(time=time), encoding="utf-8")
    command = [sys.executable, "-m", "pytest", option, "test_oven.py"]
    assert subprocess.run(command, cwd=tmp_path, check=False).returncode == exit_code
