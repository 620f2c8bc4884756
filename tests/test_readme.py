"""The README's examples run, and it shows their current outputs and picture."""

import re

import pytest

from tests.manual import outputs
from tests.manual.blocks import PAGES, README, ROOT, blocks_of, outdated_pictures, run_page

TEXT = (ROOT / "README.md").read_text(encoding="utf-8")


def test_readme_shows_what_its_examples_give(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    names = run_page(README, tmp_path)

    assert outdated_pictures(README, names) == [], "run `make outputs PAGES=../README`"
    assert not names["change"].regressions
    assert (tmp_path / "shop.html").exists()


def test_picture_shows_the_report_of_the_first_command(tmp_path):
    picture = outputs.picture_line(outputs.first_report(tmp_path))
    assert picture in TEXT, "the picture is out of date: run `make outputs PAGES=../README`"


def test_powershell_does_what_the_posix_shell_does():
    def steps(page, language):
        text = "".join(block.text for block in blocks_of(page) if block.language == language)
        text = re.sub(r"\.venv.(bin|Scripts).|-p \.venv ", "", text.replace("python3", "python"))
        return [step for step in re.split(r" && |; |\n", text) if "activate" not in step.lower()]

    assert steps("platforms", "powershell") == steps(README, "sh")


@pytest.mark.parametrize("page", [README, *(page for page in PAGES if page.startswith("guide/"))])
def test_first_commands_need_no_posix_shell(page):
    """PowerShell neither continues a line after a backslash nor reads `NAME=value command`."""
    text = "".join(block.text for block in blocks_of(page) if block.language in {"sh", "console"})
    assert not re.findall(r"(?m).*\\$|^(?:\$ )?[A-Z_]+=.*", text)


def test_first_screen_has_a_model_its_answer_its_picture_and_the_commands():
    screen = TEXT.partition("\n## ")[0]
    assert screen.count("\n") <= 45
    assert re.findall(r"```(\w+)", screen) == ["python", "pycon", "sh", "sh"]
    assert "](docs/pictures/" in screen


@pytest.mark.parametrize(
    ("shown", "updated"),
    [
        ("...\np95 is 1 s\n...\n", "...\np95 is 2 s\n...\n"),
        (
            "9 calls\n...\np50 is 1 s\np95 is 1 s\n...\n",
            "9 calls\n...\np50 is 3 s\np95 is 2 s\n...\n",
        ),
        ("...\np95 is ... s\n...\n", "...\np95 is ... s\n...\n"),
        ("p50 is 3 s\n...\nfinished\n", "9 calls\n...\ndone\n"),
        ("8 calls\n", "9 calls\np50 is 3 s\np95 is 2 s\ndone\n"),
    ],
)
def test_outdated_excerpt_is_replaced_by_the_same_lines_of_the_new_output(shown, updated):
    assert outputs.excerpts(shown, "9 calls\np50 is 3 s  \np95 is 2 s\ndone\n") == updated


def test_outdated_result_of_a_statement_is_replaced():
    session = ">>> def twice(x):\n...     return 2 * x\n>>> twice(2)\n"
    assert outputs.with_results(session + "5\n", {}) == session + "4\n"
