"""Programs, tests, notebooks and commands written for a release still work."""

import json
import re
import runpy
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from tests.cli.running import command_line
from tests.released.releases import name, parts

LONGER_RUNS = {"06_from_traces": 60}
"""Runs of notebooks are cut to 20 seconds, except where a cell reads a later period."""


@pytest.fixture
def folder(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Change to a temporary folder with a copy of the files of the release; return the folder."""
    shutil.copytree(request.getfixturevalue("path").parents[1], tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.mark.parametrize("path", parts("programs/*.py"), ids=name)
@pytest.mark.usefixtures("folder")
def test_released_program_runs(path: Path) -> None:
    runpy.run_path(str(path), run_name="__main__")


@pytest.mark.parametrize("path", parts("plugin/*.py"), ids=name)
def test_released_plugin_tests_pass(path: Path, folder: Path) -> None:
    (folder / f"test_{path.name}").write_bytes(path.read_bytes())
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", f"test_{path.name}"]
    run = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stdout + run.stderr


@pytest.mark.parametrize("path", parts("notebooks/*.ipynb"), ids=name)
@pytest.mark.grid
def test_released_notebook_runs(
    path: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    seconds = LONGER_RUNS.get(path.stem, 20)
    Path("scenarios").mkdir()
    for scenario in (path.parents[1] / "scenarios").glob("*.yaml"):
        text = re.sub(
            r"(?m)^horizon: .*", f"horizon: {seconds}", scenario.read_text(encoding="utf-8")
        )
        Path("scenarios", scenario.name).write_text(text, encoding="utf-8")
    names: dict[str, object] = {"__name__": "__main__"}
    for cell in json.loads(path.read_bytes())["cells"]:
        if cell["cell_type"] == "code":
            source = re.sub(r"until=\d+", f"until={seconds}", "".join(cell["source"]))
            exec(compile(source, path.name, "exec"), names)
    for value in names.values():
        if isinstance(value, TemporaryDirectory):
            value.cleanup()


@pytest.mark.parametrize("path", parts("commands/*.txt"), ids=name)
@pytest.mark.grid
def test_released_commands_succeed(path: Path, folder: Path) -> None:
    for line in path.read_text(encoding="utf-8").splitlines():
        program, *arguments = shlex.split(line, comments=True) or ("",)
        if program:
            done = command_line(*arguments, folder=folder)
            assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
