"""Each recipe gives the output that its page shows."""

import re
from itertools import pairwise

import pytest

from tests.manual.blocks import (
    PAGES,
    PATH,
    RECIPES,
    ROOT,
    blocks_of,
    outdated_pictures,
    path_of,
    run_command,
    run_page,
)


@pytest.mark.parametrize("page", RECIPES)
@pytest.mark.grid
@pytest.mark.timeout(300)  # a page may have several fault sweeps
def test_recipe_prints_what_its_page_shows(page, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    names = run_page(page, tmp_path)
    assert outdated_pictures(page, names) == [], "run `make outputs`"


def paragraphs_of(page):
    return path_of(page).read_text(encoding="utf-8").split("\n\n")


def test_each_page_of_the_path_ends_with_a_link_to_the_next():
    for page, following in pairwise(("guide/install", *PATH)):
        assert f"]({path_of(following).name})" in paragraphs_of(page)[-1], page


def test_every_other_page_of_the_guide_starts_with_a_question():
    others = {page for page in PAGES if page.startswith("guide/")} - {"guide/install", *PATH}
    assert others
    assert [page for page in others if not re.match(r"[^.]+\?", paragraphs_of(page)[1])] == []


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
