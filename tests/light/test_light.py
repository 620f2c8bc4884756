"""The light installation, as far as the whole one can show it; `.ci/light` tries the real one."""

import json
import os
import subprocess
import sys
import tomllib
import zipfile
from collections import defaultdict
from email import message_from_bytes
from importlib import metadata
from importlib.util import find_spec
from pathlib import Path
from types import SimpleNamespace

import pytest

from foundation_lab._interface import light
from tests.light import reports

ROOT = Path(__file__).parents[2]


def project(folder):
    return tomllib.loads((folder / "pyproject.toml").read_text("utf-8"))["project"]


def test_light_project_is_a_part_of_the_whole_one():
    light, whole = project(ROOT / "light"), project(ROOT)
    assert set(light["dependencies"]) <= set(whole["dependencies"])
    for key in ("name", "requires-python", "license", "scripts", "entry-points"):
        assert light[key] == whole[key]


def assert_passes(tests, folder):
    (folder / "test_suite.py").write_text(tests, encoding="utf-8")
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-p", "foundation_lab.testing.plugin"],
        cwd=folder,
        env={**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout


def test_plugin_imports_no_heavy_package_unless_a_test_asks_for_it(tmp_path):
    assert_passes((ROOT / "tests/light/suite.py").read_text("utf-8"), tmp_path)


def test_failures_are_reported_alike_without_the_heavy_packages(tmp_path):
    absent = sorted(light._BEYOND_LIGHT)
    start = f"import sys; sys.modules.update(dict.fromkeys({absent})); import pytest; pytest.main()"
    reports.compare([sys.executable, "-c", start], [sys.executable, "-m", "pytest"], tmp_path)


@pytest.mark.download
def test_light_wheel_from_its_sources_has_the_files_and_extras_of_the_full_one(tmp_path):
    uv = pytest.importorskip("uv")
    build = [uv.find_uv_bin(), "build", "--quiet", "--python", sys.executable, "--out-dir"]
    variables = os.environ | {"FOUNDATION_LAB_PURE": "1"}
    subprocess.run([*build, tmp_path / "light", ROOT / "light"], env=variables, check=True)
    subprocess.run([*build, tmp_path / "full", "--wheel", ROOT], env=variables, check=True)
    (files, needs), (full_files, full_needs) = map(
        contents, (tmp_path / "light", tmp_path / "full")
    )
    assert files - {"foundation_lab/LICENSE"} == full_files
    assert needs["full"] == full_needs[""] > needs[""]
    assert needs["excel"] == full_needs["excel"]


def contents(folder):
    """Return the files of the wheel in a folder, and its requirements by extra."""
    (path,) = folder.glob("*.whl")
    needs = defaultdict(set)
    with zipfile.ZipFile(path) as wheel:
        (about,) = (name for name in wheel.namelist() if name.endswith(".dist-info/METADATA"))
        for line in message_from_bytes(wheel.read(about)).get_all("Requires-Dist"):
            requirement, _, extra = line.partition("; extra == ")
            needs[extra.strip("'")].add(requirement)
        return {name for name in wheel.namelist() if ".dist-info/" not in name}, needs


def test_a_test_that_only_sleeps_imports_no_services(tmp_path):
    test = """
import sys

def test_sleep(virtual_time):
    assert "foundation_lab.services" not in sys.modules
"""
    assert_passes(test, tmp_path)


@pytest.mark.parametrize(
    ("origin", "advice"),
    [
        ({"url": (ROOT / "light").as_uri(), "dir_info": {}}, ROOT.name),
        (
            {"url": "https://git.test/lab", "vcs_info": {"vcs": "git", "commit_id": "ab12"}},
            "foundation-lab @ git+https://git.test/lab@ab12",
        ),
        ({"url": "file:///gone/light", "dir_info": {}}, "instead of its 'light' folder"),
        (None, "instead of its 'light' folder"),
    ],
)
def test_missing_package_is_named_with_the_source_that_has_it(origin, advice, monkeypatch):
    installed = SimpleNamespace(read_text=lambda _name: origin and json.dumps(origin))
    monkeypatch.setattr(metadata, "distribution", lambda _name: installed)
    monkeypatch.setattr(light, "_BEYOND_LIGHT", {"absent_frames"})
    with pytest.raises(ModuleNotFoundError, match="requires the package 'absent_frames'") as caught:
        exec("import absent_frames", {"__name__": "foundation_lab.analytics"})
    assert advice in str(caught.value)


def test_other_code_misses_a_package_as_always(monkeypatch):
    monkeypatch.setattr(light, "_BEYOND_LIGHT", {"absent_frames"})
    assert find_spec("absent_frames") is None
    with pytest.raises(ModuleNotFoundError, match="No module named"):
        import absent_frames  # noqa: F401
