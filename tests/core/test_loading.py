"""The choice between the compiled core and pure Python."""

import os
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from foundation_lab import _core
from foundation_lab._core import sources


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """A folder with sources, and a module that was compiled from them."""
    (tmp_path / "core.h").write_text("int a;")
    (tmp_path / "heap.c").write_text("int b;")
    monkeypatch.setattr(sources, "__file__", str(tmp_path / "sources.py"))
    module = SimpleNamespace(CHECKSUM=sources.checksum())
    monkeypatch.setitem(sys.modules, "foundation_lab._core._compiled", module)
    monkeypatch.delitem(sys.modules, "ipykernel", raising=False)
    monkeypatch.setenv("FOUNDATION_LAB_PURE", "0")
    return tmp_path


def test_module_of_the_present_sources_is_used(folder):
    assert _core._load() == (sys.modules["foundation_lab._core._compiled"], "compiled core")


@pytest.mark.parametrize("changed", ["core.h", "heap.c", "new.c"])
def test_module_of_other_sources_is_not_used(folder, changed, capfd):
    (folder / changed).write_text("int c;")
    module, description = _core._load()
    assert module is None
    assert "out of date; reinstall the package" in description
    assert capfd.readouterr().err == ""


def test_outdated_module_is_reported_in_a_notebook(folder, monkeypatch, capfd):
    (folder / "heap.c").write_text("int c;")
    monkeypatch.setitem(sys.modules, "ipykernel", SimpleNamespace())
    _core._load()
    assert "the compiled core is out of date" in capfd.readouterr().err


def test_environment_variable_selects_pure_python(folder, monkeypatch):
    monkeypatch.setenv("FOUNDATION_LAB_PURE", "1")
    assert _core._load() == (None, "pure Python: FOUNDATION_LAB_PURE is set")


@pytest.mark.parametrize(
    ("error", "reason"),
    [
        (ModuleNotFoundError(), "installed without the compiled core"),
        (ImportError("invalid ELF header"), "cannot be loaded (invalid ELF header)"),
    ],
)
def test_missing_or_damaged_module_leaves_pure_python(folder, monkeypatch, error, reason):
    monkeypatch.setattr(_core, "import_module", Mock(side_effect=error))
    module, description = _core._load()
    assert module is None
    assert reason in description


RESTART = """
#include <Python.h>
int main(void) {
    for (int start = 0; start < 2; start++) {
        Py_Initialize();
        PyRun_SimpleString("from foundation_lab import _core; print(_core.DESCRIPTION)");
        Py_Finalize();
    }
}
"""


@pytest.mark.skipif(not _core.IS_COMPILED or not shutil.which("cc"), reason="needs a C compiler")
def test_restarted_interpreter_leaves_pure_python(tmp_path):
    libraries, version = sysconfig.get_config_vars("LIBDIR", "LDVERSION")
    if not Path(f"{libraries}/libpython{version}.so").exists():
        pytest.skip("needs Python as a shared library")
    source, program = tmp_path / "restart.c", tmp_path / "restart"
    source.write_text(RESTART)
    flags = [f"-I{sysconfig.get_path('include')}", f"-L{libraries}", f"-Wl,-rpath,{libraries}"]
    subprocess.run(["cc", source, *flags, f"-lpython{version}", "-o", program], check=True)
    paths = os.pathsep.join([str(Path(_core.__file__).parents[2]), *sys.path])
    environment = {"PYTHONHOME": sys.base_prefix, "PYTHONPATH": paths}
    first, second = subprocess.check_output([program], env=environment, text=True).splitlines()
    assert first == "compiled core"
    assert "cannot be loaded (it does not support a restarted interpreter)" in second
