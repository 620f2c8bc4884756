"""A scenario may be named in any script; its folder is valid on every system."""

import json

import pytest
from typer.testing import CliRunner

from foundation_lab import Recording, lab
from foundation_lab.cli import app
from foundation_lab.errors import InvalidFile


def invoke(*arguments):
    return CliRunner().invoke(app, arguments).exit_code


def run_named(name):
    return invoke("run", "first_run", "--until", "1", "--set", f"name={json.dumps(name)}")


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("name", "stem"),
    [
        ("shop_v1.2-b.", "shop_v1.2-b."),
        ("Cafe\u0301 Zürich", "Café_Zürich"),
        ("दुकान", "दुकान"),
        ("店" * 80, "店" * 26),
        ("nul.v2", "_nul.v2"),
        ("../a\\b: [/c]", "_a_b____c_"),
        ("..", "_"),
    ],
)
def test_run_keeps_the_name_and_derives_a_safe_folder(tmp_path, name, stem):
    assert run_named(name) == 0
    (folder,) = (tmp_path / "runs").iterdir()
    assert folder.name.rsplit("-", 2)[0] == stem
    assert Recording.load(folder).facts.name == name


def test_newest_recording_is_found_by_the_scenario_name(tmp_path):
    run_named("Café Zürich")
    assert invoke("report", "Café Zürich", "--out", "page.html") == 0
    assert "Café Zürich" in (tmp_path / "page.html").read_text(encoding="utf-8")


def test_names_with_the_same_safe_form_get_separate_folders(tmp_path):
    assert (run_named("a b"), run_named("a/b")) == (0, 0)
    assert len(list((tmp_path / "runs").iterdir())) == 2


@pytest.mark.parametrize("name", ["", "a\nb", "a\x1b[31m", "a\u202eb"])
def test_empty_name_or_control_character_is_refused(name):
    with pytest.raises(InvalidFile, match="name"):
        lab.run("first_run", overrides=[f"name={json.dumps(name)}"])


@pytest.mark.parametrize("name", ["cafe\u0301", "दुकान"])
def test_new_project_may_be_named_in_any_script(tmp_path, name):
    assert invoke("new", name) == 0
    assert lab.run(tmp_path / name / f"{name}.yaml", until=1).facts.name == name
