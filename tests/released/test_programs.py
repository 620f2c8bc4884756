"""The programs that open a release's stored data, and the latest release's calls, still work."""

import runpy
import shlex
import shutil
from pathlib import Path

import pytest

from tests.cli.running import command_line
from tests.released.releases import name, parts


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


@pytest.mark.parametrize("path", parts("commands/*.txt"), ids=name)
@pytest.mark.grid
def test_released_commands_succeed(path: Path, folder: Path) -> None:
    for line in path.read_text(encoding="utf-8").splitlines():
        program, *arguments = shlex.split(line, comments=True) or ("",)
        if program:
            done = command_line(*arguments, folder=folder)
            assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
