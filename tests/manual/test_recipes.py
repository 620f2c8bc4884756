"""Each recipe gives the output that its page shows."""

import re

import pytest

from foundation_lab import lab
from tests.manual.blocks import (
    RECIPES,
    ROOT,
    blocks_of,
    path_of,
    pictures_of,
    run_command,
    run_page,
)

LABEL = re.compile(r"<text[^>]*>(.*?)</text>")


@pytest.mark.parametrize("page", RECIPES)
@pytest.mark.grid
@pytest.mark.timeout(300)  # a page may have several fault sweeps
def test_recipe_prints_what_its_page_shows(page, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    names = run_page(page, tmp_path)
    for picture in pictures_of(page):
        if picture.suffix == ".svg":
            shown, drawn = picture.read_text(encoding="utf-8"), lab.plot(names[picture.stem]).svg()
            assert LABEL.findall(shown) == LABEL.findall(drawn) != [], "run `make outputs`"


def test_races_of_the_guide_pass_plain_pytest_and_are_mended_by_its_fixes(tmp_path):
    pool, _, cure, charge, _ = blocks_of("guide/races")
    (remedy,) = re.findall(r"`(if key .*?)`", path_of("guide/races").read_text(encoding="utf-8"))
    mended = {
        pool.file: pool.text.replace("        return await waiter\n", cure.text),
        charge.file: charge.text.replace("if key not in seen:", remedy),
    }
    unmended = {block.file: block.text for block in (pool, charge)}
    for files, command in (unmended, "pytest -q"), (mended, "pytest -q --lab-search=100"):
        for name, text in files.items():
            (tmp_path / name).write_text(text)
        code, printed = run_command(command, tmp_path)
        assert code == 0, printed


def test_a_users_test_runs_in_a_clone_without_the_developers_plugins(tmp_path):
    (tmp_path / "pyproject.toml").write_bytes((ROOT / "pyproject.toml").read_bytes())
    (tmp_path / "test_own.py").write_text("def test_own(virtual_time): ...")
    code, printed = run_command("pytest -q -p no:asyncio -p no:timeout test_own.py", tmp_path)
    assert code == 0, printed
