"""The command line with the pipes and the shells of Windows, which other systems imitate here."""

import io
import json
import os
import subprocess
import sys
from importlib import import_module

import pytest
from typer.testing import CliRunner

from foundation_lab import lab

cli = import_module("foundation_lab.cli.app")


@pytest.fixture
def windows(monkeypatch, tmp_path):
    monkeypatch.setattr(cli, "_IS_WINDOWS", True)
    monkeypatch.chdir(tmp_path)


def test_pipe_gets_utf8_and_no_variable_is_expanded(tmp_path):
    command = [sys.executable, "-m", "foundation_lab.cli", "events", "ę·$SHOP%SHOP%"]
    environment = {**os.environ, "PYTHONIOENCODING": "cp1252", "SHOP": "a"}
    done = subprocess.run(command, env=environment, capture_output=True, check=False)
    assert "ę·$SHOP%SHOP%" in done.stderr.decode()
    assert b"\r" not in done.stderr


def test_terminal_keeps_its_encoding_and_escapes_the_rest(monkeypatch):
    class Terminal(io.BytesIO):
        def isatty(self):
            return True

    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(Terminal(), "cp1252", write_through=True))
    monkeypatch.setattr(sys, "stderr", None)
    cli._write_any_character()
    cli.show("éę")
    assert sys.stdout.buffer.getvalue().strip() == b"\xe9\\u0119"


def test_json_is_ascii_for_powershell(windows):
    text = cli.escaped_json('["pielęgniarka 😀"]'.encode())
    assert text.isascii()
    assert json.loads(text) == ["pielęgniarka 😀"]


def test_wildcards_are_expanded_in_paths_but_not_in_patterns_of_events(windows, tmp_path):
    lab.run("first_run", until=0.1).save("saved")
    (tmp_path / "request.txt").touch()
    done = CliRunner().invoke(cli.app, ["print-events", "--limit", "1", "sav*", "request.*"])
    assert (done.exit_code, "foundation.request." in done.stdout) == (0, True), done.output


def test_each_match_of_a_wildcard_is_an_argument(windows, tmp_path):
    for name in ("a", "b"):
        (tmp_path / f"test_{name}.py").write_text(
            "import time\ndef test_it():\n    time.sleep(1)\n"
        )
    printed = CliRunner().invoke(cli.app, ["audit-sleeps", "--json", "test_*.py"]).stdout
    assert "test_a.py" in printed
    assert "test_b.py" in printed


@pytest.mark.parametrize("arguments", [["run", "--nothing"], ["run", "--seed"], ["run"]])
def test_wrong_usage_is_reported_as_elsewhere(monkeypatch, arguments):
    outputs = []
    for is_windows in (True, False):
        monkeypatch.setattr(cli, "_IS_WINDOWS", is_windows)
        outputs.append(CliRunner().invoke(cli.app, arguments).output)
    assert outputs[0] == outputs[1] != ""
