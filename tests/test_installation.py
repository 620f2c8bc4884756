"""Commands in messages work in the environment that prints them."""

import os
import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tomllib
import venv
import zipfile
from importlib import metadata
from pathlib import Path
from types import SimpleNamespace

import pytest

from foundation_lab._shell_hints import installation, shell
from foundation_lab._shell_hints.installation import how_to_install, missing, program
from foundation_lab.errors import MissingExtra
from tests.platforms import WINDOWS

ROOT = Path(__file__).parents[1]
EXTRAS = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"][
    "optional-dependencies"
]
PYTHON = "/home/my work/.venv/bin/python"
WITHOUT_COMPILING = {"FOUNDATION_LAB_PURE": "1"}


@pytest.fixture
def environment(monkeypatch):
    """Return a function that pretends an environment with the named modules and programs."""

    def pretend(*present):
        def find(name):
            return name if name in present else None

        monkeypatch.setattr(sys, "executable", PYTHON)
        monkeypatch.setattr(installation, "find_spec", find)
        monkeypatch.setattr(installation, "shutil", SimpleNamespace(which=find))

    return pretend


def words(message):
    return shlex.split(message.partition("run: ")[2])


@pytest.mark.parametrize(
    ("present", "command"),
    [
        (("pip", "uv", "ensurepip"), [PYTHON, "-m", "pip", "install"]),
        (("uv", "ensurepip"), ["uv", "pip", "install", "--python", PYTHON]),
        (("ensurepip",), [PYTHON, "-m", "ensurepip", "&&", PYTHON, "-m", "pip", "install"]),
        ((), ["uv", "pip", "install", "--python", PYTHON]),
    ],
    ids=["pip", "uv", "ensurepip", "nothing"],
)
def test_command_uses_an_installer_that_the_environment_has(environment, present, command):
    environment(*present)
    assert words(how_to_install("psutil>=6")) == [*command, "psutil>=6"]


def test_command_for_a_notebook_is_a_cell(environment, monkeypatch):
    environment("uv")
    shell = SimpleNamespace(kernel=object())
    monkeypatch.setitem(sys.modules, "IPython", SimpleNamespace(get_ipython=lambda: shell))
    assert how_to_install("a") == f'run in a cell: !uv pip install --python "{PYTHON}" a'
    del shell.kernel  # IPython in a terminal
    assert how_to_install("a").startswith("run: uv ")


def test_command_for_windows_has_double_quotes(environment, monkeypatch):
    environment("pip")
    monkeypatch.setattr(shell, "_is_windows", lambda: True)
    monkeypatch.setattr(sys, "executable", r"C:\My Work\python.exe")
    assert how_to_install("a>=1") == r'run: "C:\My Work\python.exe" -m pip install "a>=1"'


@pytest.mark.parametrize("extra", sorted(EXTRAS.keys() - {"dev"}))
def test_error_names_the_requirements_of_the_extra(environment, extra):
    environment("pip")
    assert sorted(words(str(MissingExtra.of("any", extra)))[4:]) == sorted(EXTRAS[extra])


def test_error_names_a_missing_dependency_without_an_extra(environment):
    environment("pip")
    message = str(MissingExtra.of("greenlet"))
    assert words(message)[4:] == ["greenlet"]
    assert "extra" not in message


def test_one_package_of_a_large_extra_can_be_named_alone(environment):
    environment("pip")
    (requirement,) = words(missing("openai", "agent-frameworks", alone=True))[4:]
    assert requirement.startswith("openai>=")


def test_installed_package_takes_the_requirements_from_its_metadata(
    environment, monkeypatch, tmp_path
):
    environment("pip")
    foreign = tmp_path / "pyproject.toml"  # some wheels put theirs into site-packages
    foreign.write_text('[project]\nname = "other"\noptional-dependencies = {excel = ["other"]}')
    monkeypatch.setattr(installation, "_PYPROJECT", foreign)
    lines = ["simpy", "a>=1; extra == 'excel'", 'b<2,>=1 ; extra == "excel"', "c; extra == 'fix'"]
    monkeypatch.setattr(metadata, "requires", {"foundation-lab": lines}.get)
    assert words(missing("a", "excel"))[4:] == ["a>=1", "b<2,>=1"]


def test_sources_without_metadata_name_the_missing_package(environment, monkeypatch, tmp_path):
    def requires(name):
        raise metadata.PackageNotFoundError(name)

    environment("pip")
    monkeypatch.setattr(installation, "_PYPROJECT", tmp_path / "pyproject.toml")
    monkeypatch.setattr(metadata, "requires", requires)
    assert words(missing("psutil", "process"))[4:] == ["psutil"]


def test_program_has_its_path_unless_its_name_finds_it(tmp_path, monkeypatch):
    for folder in ("my env", "other"):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "pytest").touch(0o755)
    own = tmp_path / "my env"
    monkeypatch.setattr(sysconfig, "get_path", lambda name: str(own))
    monkeypatch.setenv("PATH", str(own))
    assert program("pytest") == "pytest"
    for path in (tmp_path / "other", tmp_path):
        monkeypatch.setenv("PATH", str(path))
        assert shlex.split(program("pytest")) == [str(own / "pytest")]
    assert program("jupyter") == "jupyter"


def test_no_message_or_page_asks_an_index_for_this_package():
    patterns = ("README.md", "docs/**/*.md", "notebooks/*.ipynb", "foundation_lab/**/*.py")
    files = [path for pattern in patterns for path in ROOT.glob(pattern)]
    by_name = re.compile(
        r"""install ['"]?foundation-lab(?![\w\[\],-]* @ )|foundation-lab\[\S+\](?! @ )"""
    )
    assert [path.name for path in files if by_name.search(path.read_text("utf-8"))] == []


def test_command_installs_into_an_environment_without_pip_and_with_a_space(tmp_path):
    uv = pytest.importorskip("uv")
    venv.create(tmp_path / "my env", symlinks=not WINDOWS)
    python = tmp_path / "my env" / ("Scripts/python.exe" if WINDOWS else "bin/python")
    with zipfile.ZipFile(tmp_path / "psutil-99-py3-none-any.whl", "w") as wheel:
        wheel.writestr("psutil.py", "print('installed')")
        about = "psutil-99.dist-info"
        wheel.writestr(f"{about}/METADATA", "Metadata-Version: 2.1\nName: psutil\nVersion: 99\n")
        wheel.writestr(f"{about}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
        wheel.writestr(f"{about}/RECORD", "")
    variables = {
        "PATH": f"{Path(uv.find_uv_bin()).parent}{os.pathsep}{os.defpath}",
        "PYTHONPATH": str(ROOT),
        "UV_FIND_LINKS": str(tmp_path),
        "UV_OFFLINE": "1",
        "UV_NO_CACHE": "1",
    }
    if WINDOWS:
        variables |= {name: os.environ[name] for name in ("SYSTEMROOT", "TEMP", "PATHEXT")}
        variables["PATH"] += os.pathsep + os.environ["PATH"]  # where programs find their libraries

    def run(command, **options):
        return subprocess.check_output(command, env=variables, cwd=tmp_path, text=True, **options)

    hint = "from foundation_lab.errors import MissingExtra as M; print(M.of('psutil', 'process'))"
    run(run([python, "-c", hint]).partition("run: ")[2], shell=True)
    assert run([python, "-c", "import psutil"]) == "installed\n"


@pytest.fixture(scope="module")
def sources(tmp_path_factory):
    """A folder that is a git repository with the project's sources, and has a wheel in `dist`."""
    uv = pytest.importorskip("uv")
    if not shutil.which("git"):
        pytest.skip("needs git")
    folder = tmp_path_factory.mktemp("sources")
    made = shutil.ignore_patterns("__pycache__", "*.so", "runs")
    for name in ("foundation_lab", "notebooks", "scenarios"):
        shutil.copytree(ROOT / name, folder / name, ignore=made)
    for name in ("LICENSE", "README.md", "hatch_build.py", "pyproject.toml"):
        shutil.copy(ROOT / name, folder)
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.test"]
    for command in ("init", "add .", "commit --no-gpg-sign --message sources"):
        subprocess.run([*git, *command.split()], cwd=folder, check=True, capture_output=True)
    build = [uv.find_uv_bin(), "build", "--quiet", "--wheel", "--python", sys.executable]
    subprocess.run(build, cwd=folder, env=os.environ | WITHOUT_COMPILING, check=True)
    return folder


@pytest.mark.download
@pytest.mark.parametrize("installer", ["pip", "uv pip"])
@pytest.mark.parametrize("origin", ["a clone", "a wheel", "a git repository"])
def test_source_in_the_manual_installs(sources, installer, origin, tmp_path):
    page = (ROOT / "docs/guide/install.md").read_text(encoding="utf-8")
    written = re.search(rf"^\| {origin}.*\| `'(.*)'` \|$", page, re.MULTILINE)[1]
    (wheel,) = (sources / "dist").glob("*.whl")
    url = f"file://localhost{sources}"  # pip 23 refuses a URL without a host
    source = written.replace("FILE.whl", wheel.name).replace("URL", url)
    # The dependencies are those of this environment: 800 MB for each case would take minutes.
    install = [sys.executable, "-m", *installer.split(), "install", "--no-deps", "--no-compile"]
    variables = os.environ | WITHOUT_COMPILING
    subprocess.run([*install, "--target", tmp_path, source], cwd=sources, env=variables, check=True)

    variables["PYTHONPATH"] = str(tmp_path)
    listing = [sys.executable, tmp_path / "bin/foundation-lab", "list", "--json"]
    printed = subprocess.check_output(listing, cwd=tmp_path, env=variables, text=True)
    assert str(tmp_path / "foundation_lab") in printed
