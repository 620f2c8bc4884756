"""``foundation-lab new``: all that it writes runs."""

import errno
import runpy

import pytest
from typer.testing import CliRunner

from foundation_lab.cli import app
from foundation_lab.cli.output_files import created
from tests.cli.running import command_line, refused
from tests.verdicts.case import words


def test_scenario_and_test_run_and_the_last_line_says_what_is_next(tmp_path):
    done = command_line("new", "my projects/null", folder=tmp_path)
    assert done.stdout.endswith('jupyter lab "my projects/null/null.ipynb"\n')
    folder = tmp_path / "my projects" / "null"
    run = command_line("run", "null.yaml", folder=folder)
    assert (run.returncode, run.stderr) == (0, "")
    _context, *opening = run.stdout.partition("\n\n")[0].splitlines()
    assert any(line.endswith(" met.") for line in opening)
    sentence = opening[0].replace("`", "")
    assert sentence.startswith("db slowdown (09:01:00–09:01:30")
    (report,) = folder.glob("runs/*/report.html")
    assert sentence in words(report.read_text(encoding="utf-8"))
    names = runpy.run_path(str(folder / "test_null.py"))
    assert len([test() for name, test in names.items() if name.startswith("test_")]) == 2


@pytest.mark.parametrize(
    ("name", "message"),
    [("shop", "already exists"), ("notes", "is a file"), ('a"b', "Invalid scenario name")],
)
def test_nothing_is_written_if_the_name_is_taken_or_invalid(tmp_path, name, message):
    (tmp_path / "shop").mkdir()
    (tmp_path / "shop" / "shop.yaml").write_text("mine")
    (tmp_path / "notes").touch()
    assert message in refused(command_line("new", name, folder=tmp_path))
    assert sorted(each.name for each in tmp_path.rglob("*")) == ["notes", "shop", "shop.yaml"]


def test_sweep_writes_its_page(tmp_path):
    options = ("--vary", "services.db.error_rate=0,1", "--until", 2, "--seeds", 2, "--workers", 0)
    command_line("sweep", "first_run", *options, "--page", "page.html", folder=tmp_path)
    assert "▼ 100 points" in (tmp_path / "page.html").read_text(encoding="utf-8")


def test_full_disk_is_named_and_leaves_the_name_free(tmp_path, monkeypatch):
    def full_at_the_last(path, content):
        if path.suffix == ".py":
            raise OSError(errno.ENOSPC, "No space left on device")
        return created(path, content)

    monkeypatch.chdir(tmp_path)
    with monkeypatch.context() as patches:
        patches.setattr("foundation_lab.cli.new.created", full_at_the_last)
        failed = CliRunner().invoke(app, ["new", "shop"])
    assert str(failed.exception).startswith("Cannot write shop: the disk")
    assert CliRunner().invoke(app, ["new", "shop"]).exit_code == 0


def test_project_is_strict_and_audited_unless_it_has_settings(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "old").mkdir()
    (tmp_path / "old" / "pyproject.toml").touch()
    for name in ("shop", "old"):
        assert CliRunner().invoke(app, ["new", name]).exit_code == 0
    settings = (tmp_path / "shop" / "pytest.ini").read_text()
    assert "lab_strict = true" in settings
    assert "lab_audit = true" in settings
    assert not (tmp_path / "old" / "pytest.ini").exists()
