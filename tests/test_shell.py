"""Printed commands work in the shell of this system, and text becomes the words of a command."""

import json
import ntpath
import os
import subprocess
import sys
from pathlib import PureWindowsPath

import pytest

from foundation_lab._shell_hints import shell
from foundation_lab._shell_hints.shell import (
    command_line,
    expand_path,
    quoted,
    relative_path,
    split_command,
)

FOR_ALL_SHELLS = [
    *("tests/test_a.py::test_it[a b]", "--lab-replay=3:pct~0.1+expire.0d.1", "a>=1", "a&b|c^d"),
    *("x={a: 1, b: [2]}", "it's", "a;b", "a,b", "@a", "~", "*", "#a", "(a)", "50%", r"t[\xe9]"),
    *("pielęgniarka", "up{job='shop'}", ""),
]
FOR_ONE_SYSTEM = ['t[{"a": "b&c"}]', "$HOME", "`a`", "a!b", "a b\\", r"\\server\share", r"a\"b"]


@pytest.fixture
def windows(monkeypatch):
    monkeypatch.setattr(shell, "_is_windows", lambda: True)


def test_shell_hands_each_word_to_the_program():
    words = FOR_ALL_SHELLS + FOR_ONE_SYSTEM
    echo = "import json, sys; print(json.dumps(sys.argv[1:]))"
    line = command_line(sys.executable, "-S", "-c", echo, *words)
    printed = subprocess.run(line, shell=True, capture_output=True, check=True).stdout
    assert json.loads(printed) == words


def test_most_words_are_spelt_alike_on_all_systems(monkeypatch):
    spellings = []
    for is_windows in (True, False):
        monkeypatch.setattr(shell, "_is_windows", lambda answer=is_windows: answer)
        spellings.append([quoted(word) for word in FOR_ALL_SHELLS])
    assert spellings[0] == spellings[1]


def test_program_of_windows_keeps_its_backslashes_and_a_path_loses_them(windows):
    line = command_line(r"C:\work\pytest.exe", PureWindowsPath(r"tests\test_a.py"))
    assert line == r"C:\work\pytest.exe tests/test_a.py"


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (
            r"C:\py\python.exe .\app.py \\server\a",
            [r"C:\py\python.exe", r".\app.py", r"\\server\a"],
        ),
        (r'"C:\My Work\a.exe" --out="D:\a b" ""', [r"C:\My Work\a.exe", r"--out=D:\a b", ""]),
        (r"C:\O'Brien\a.exe C:\O'Brien", [r"C:\O'Brien\a.exe", r"C:\O'Brien"]),
        ("""python -c 'print("a b")' #1""", ["python", "-c", 'print("a b")', "#1"]),
    ],
)
def test_text_of_a_command_keeps_the_paths_of_windows(windows, text, words):
    assert split_command(text) == words


def test_text_of_a_command_is_split_as_windows_joins_it(windows):
    words = [*FOR_ALL_SHELLS, *FOR_ONE_SYSTEM]
    assert split_command(subprocess.list2cmdline(words)) == words


def test_path_on_another_drive_stays_whole(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(os.path, "relpath", ntpath.relpath)
        near, far = (relative_path(r"C:\work\a.py", folder) for folder in (r"C:\work", r"D:\work"))
    assert (str(near), str(far)) == ("a.py", r"C:\work\a.py")


def test_wildcard_without_a_match_stays_an_argument(tmp_path):
    """Otherwise a command would leave out a misspelt file without a word."""
    (tmp_path / "a.log").touch()
    assert expand_path(str(tmp_path / "*.log")) == [str(tmp_path / "a.log")]
    assert expand_path(str(tmp_path / "*.csv")) == [str(tmp_path / "*.csv")]
