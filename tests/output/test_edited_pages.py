"""A page that the user has edited is theirs, like an edited Markdown report."""

import pytest

from foundation_lab import lab
from tests.cli.running import command_line

EDITS = {
    "changed": lambda page: page.replace(b"<title>", b"<title>Mine: "),
    "appended": lambda page: page + b"<p>Mine</p>\n",
    "without checksum": lambda page: page[: page.rindex(b"<!--")],  # as version 0.10.0 wrote it
}
RUN = ("run", "first_run", "--until", "1", "--out", "run")


@pytest.fixture(scope="module")
def results():
    return lab.sweep("first_run", seeds=2, until=1, workers=0)


@pytest.fixture(params=["report", "view"])
def write(request, results):
    if request.param == "view":
        return results.view().save
    return lambda path: lab.report(results, path, title="a\r\n")


@pytest.mark.parametrize("edit", EDITS)
def test_edited_page_is_kept(write, edit, tmp_path):
    path = write(tmp_path / "page.html")
    path.write_bytes(edited := EDITS[edit](path.read_bytes()))
    with pytest.raises(FileExistsError):
        write(path)
    assert path.read_bytes() == edited


@pytest.mark.parametrize("line_end", [None, b"\n", b"\r\n"])
def test_unedited_page_is_replaced(write, line_end, tmp_path):
    path = write(tmp_path / "page.html")
    page = path.read_bytes()
    if line_end:
        path.write_bytes(page.replace(b"\r\n", b"\n").replace(b"\n", line_end))
    assert write(path).read_bytes() == page


def test_report_does_not_replace_a_page_of_another_kind(results, tmp_path):
    with pytest.raises(FileExistsError):
        lab.report(results, results.view().save(tmp_path / "page.html"))


@pytest.mark.parametrize(("edit", "is_kept"), [("changed", True), ("without checksum", False)])
def test_force_replaces_the_report_of_a_run_unless_it_shows_an_edit(edit, is_kept, tmp_path):
    command_line(*RUN, folder=tmp_path)
    path = tmp_path / "run" / "report.html"
    path.write_bytes(edited := EDITS[edit](path.read_bytes()))
    done = command_line(*RUN, "--force", folder=tmp_path)
    assert (path.read_bytes() == edited, done.returncode) == (is_kept, 2 if is_kept else 0)
