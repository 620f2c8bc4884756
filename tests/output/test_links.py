"""A written page is a path, which a notebook shows as a link."""

import pickle
from pathlib import Path
from urllib.parse import unquote

import polars as pl
import pytest
from bs4 import BeautifulSoup
from IPython.core.formatters import DisplayFormatter

from foundation_lab import lab


@pytest.mark.parametrize("is_absolute", [False, True])
def test_report_is_a_link_relative_to_the_notebook(is_absolute, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    name = "a #1 & b.html"
    given = Path.cwd() / name if is_absolute else Path(name)
    path = lab.percentiles(pl.DataFrame({"size": [1.0, 3.0]})).report(given)
    assert isinstance(path, Path)
    assert pickle.loads(pickle.dumps(path)) == path
    assert path.resolve() == given.resolve()
    shown, _ = DisplayFormatter().format(path)
    link = BeautifulSoup(shown["text/html"], "html.parser").a
    assert (link.text, unquote(link["href"]), "#" in link["href"]) == (name, name, False)
    assert shown["text/plain"] == str(path)


def test_report_on_a_run_in_another_folder_has_its_whole_address(tmp_path):
    path = lab.run("first_run", until=1).report(tmp_path / "r.md")
    assert f'href="{path.as_uri()}"' in path._repr_html_()
