"""Workers import the caller's modules, wherever its working directory is by now."""

import importlib
import sys
from pathlib import Path

import pytest

from foundation_lab import lab
from foundation_lab.experiments.harness.executors import idle_workers
from foundation_lab.experiments.harness.executors.import_path import ImportPath

pytestmark = pytest.mark.usefixtures("one_worker_process")

WHERE = (
    "import os, sys\ndef model(seed): return f'{os.getpid()} {sys._getframe().f_code.co_filename}'"
)


@pytest.fixture
def load(tmp_path, monkeypatch):
    """Import a new module as an interactive Python does, then move to another directory."""

    def load(folder, file, code=WHERE):
        path = tmp_path / folder / file
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(code, encoding="utf-8")
        monkeypatch.chdir(tmp_path / folder)
        forget()
        importlib.invalidate_caches()
        module = importlib.import_module(file.removesuffix(".py").replace("/", "."))
        monkeypatch.chdir(tmp_path)
        return module

    def forget():
        for name in [name for name in sys.modules if name.startswith("moved")]:
            del sys.modules[name]

    monkeypatch.setattr(sys, "path", ["", *sys.path])
    yield load
    forget()
    idle_workers.close_all()


def worker_and_file(module):
    (value,) = lab.sweep(module.model, seeds=1, progress=False).frame["value"]
    process, file = value.split(" ", 1)
    return process, Path(file)


@pytest.mark.parametrize("file", ["moved.py", "moved/namespace.py"])
def test_worker_is_started_and_reused_after_chdir(load, tmp_path, file):
    module = load("code", file)
    (tmp_path / "moved.py").write_text("raise ImportError", encoding="utf-8")
    first = worker_and_file(module)
    assert first[1] == tmp_path / "code" / file
    assert worker_and_file(module) == first


def test_worker_is_not_reused_for_a_copy_in_another_folder(load, tmp_path):
    for folder in ("old", "new"):
        assert worker_and_file(load(folder, "moved.py"))[1].parent == tmp_path / folder


def test_modules_on_the_path_and_installed_ones_are_not_listed(load, tmp_path):
    load("code", "moved.py")
    assert ImportPath.current().folders["moved"] == [str(tmp_path / "code")]
    sys.path[:] = [str(tmp_path / "code")]
    assert not {"moved", "pytest", "json"} & ImportPath.current().folders.keys()
