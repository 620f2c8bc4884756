"""Each recipe gives the output that its page shows."""

import re

import pytest

from foundation_lab import lab
from tests.manual.blocks import RECIPES, ROOT, blocks_of, pictures_of, run_command, run_page

LABEL = re.compile(r"<text[^>]*>(.*?)</text>")


@pytest.mark.parametrize("page", RECIPES)
@pytest.mark.grid
def test_recipe_prints_what_its_page_shows(page, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    names = run_page(page, tmp_path)
    for picture in pictures_of(page):
        if picture.suffix == ".svg":
            shown, drawn = picture.read_text(encoding="utf-8"), lab.plot(names[picture.stem]).svg()
            assert LABEL.findall(shown) == LABEL.findall(drawn) != [], "run `make outputs`"


def test_race_of_the_recipe_is_found_and_mended(tmp_path):
    def search(source):
        (tmp_path / program.file).write_text(source)
        return run_command(f"pytest -q --lab-search=100 {program.file}", tmp_path)

    program, story, cure = blocks_of("start/find_a_race")

    code, printed = search(program.text)
    assert code == 1
    for part in story.text.replace("...", "\n").splitlines():
        assert " ".join(part.split()) in " ".join(printed.split()), printed
    code, printed = search(program.text.replace("        return await waiter\n", cure.text))
    assert code == 0, printed


def test_a_users_test_runs_in_a_clone_without_the_developers_plugins(tmp_path):
    (tmp_path / "pyproject.toml").write_bytes((ROOT / "pyproject.toml").read_bytes())
    (tmp_path / "test_own.py").write_text("def test_own(virtual_time): ...")
    code, printed = run_command("pytest -q -p no:asyncio -p no:timeout test_own.py", tmp_path)
    assert code == 0, printed
