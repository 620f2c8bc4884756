"""Reports on sweeps and comparisons, and the formats of their files. Seeds 0 to 3."""

import os
import select
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path
from types import SimpleNamespace

import pandas as pd
import polars as pl
import pytest
from bs4 import BeautifulSoup
from typer.testing import CliRunner

from foundation_lab import Backend, Simulation, Workload, exponential, lab, poisson
from foundation_lab.cli import app
from foundation_lab.errors import InvalidRecording
from foundation_lab.output import browser
from foundation_lab.output.pages import WrittenAsHtml
from foundation_lab.reporting import views, write_report
from tests.platforms import needs
from tests.reporting.pages import sheets

PDF = b"%PDF-1.4\n<</CreationDate (D:20260102030405+00'00')>>\nstartxref\n9\n%%EOF\n"


def shop(seed=1, mean=0.05, colour="red"):
    sim = Simulation(seed=seed, name="shop")
    db = Backend(sim, "db", concurrency=50, service_time=exponential(mean=mean))
    Workload(sim, "users", poisson(rate=20), db.request)
    sim.run(until=30)
    return sim.recording


@pytest.fixture(scope="module")
def run():
    return shop()


@pytest.fixture(scope="module")
def sweep():
    return lab.sweep(shop, {"mean": [0.1, 0.05, 0.02, 0.5]}, seeds=4, workers=0)


def verdict(subject, folder, **options):
    text = write_report(subject, folder / "r.html", **options).read_text(encoding="utf-8")
    page = BeautifulSoup(text, "html.parser")
    assert page.section["id"] == "answer"
    return page.section.p.text, page


@pytest.fixture
def commands(monkeypatch):
    """The commands that a stand-in for the browser gets."""
    given = []

    def print_it(command, **_):
        given.append(command)
        Path(command[-2].removeprefix("--print-to-pdf=")).write_bytes(PDF)
        return SimpleNamespace(returncode=0, wait=lambda timeout: 0)

    monkeypatch.setenv(browser.BROWSER, "some-browser")
    monkeypatch.setattr(subprocess, "Popen", print_it)
    monkeypatch.setattr(browser, "_end_with_children", lambda process: None)
    return given


def test_sweep_of_one_number_opens_with_its_trend(sweep, tmp_path):
    text, page = verdict(sweep, tmp_path, sections="## Advice\nBuy.", title="Disks")
    assert text.startswith("Mean latency rose from 19.6 ms at mean=0.02 to 490 ms at mean=0.5")
    assert [each["id"] for each in page.select("section")][:3] == ["answer", "own-1", "reading"]
    assert page.select("#answer #plot")
    assert page.h1.text == "Disks"
    assert text == sweep.view().headline.replace("`", "")


def test_sweep_without_a_difference_says_so(tmp_path):
    same = lab.sweep(shop, {"colour": ["red", "blue"]}, seeds=2, workers=0)
    assert verdict(same, tmp_path)[0].startswith("All settings produced identical runs")


def test_comparison_opens_in_plain_words(run, tmp_path):
    text, page = verdict(lab.compare(run, shop(mean=0.2)), tmp_path)
    assert text.startswith("users p99 latency rose from 216 ms to 863 ms.")
    assert page.section["class"] == ["bad"]
    text, page = verdict(lab.compare(shop(mean=0.2), run), tmp_path)
    assert text.startswith("users p99 latency fell")
    assert not page.select(".bad")
    assert verdict(lab.compare(run, shop(2)), tmp_path)[0].startswith("No metric")


def test_other_subjects_and_options_without_effect_are_refused(sweep, tmp_path):
    with pytest.raises(TypeError, match=r"type int.* other results in sections"):
        write_report(7, tmp_path / "r.html")
    with pytest.raises(InvalidRecording, match="no timestamp column"):
        write_report(pl.DataFrame(), tmp_path / "r.html")
    with pytest.raises(ValueError, match="command applies only to reports on a recording"):
        write_report(sweep, tmp_path / "r.html", command="make run")


def test_tables_of_components_are_in_a_folded_appendix(run, tmp_path):
    appendix = verdict(run, tmp_path)[1].select_one("details.appendix:not([open])")
    assert {each["id"] for each in appendix.select("section")} > {"services", "backends", "events"}


def test_workbook_opens_with_the_answer_and_has_own_tables(run, tmp_path):
    frame = pd.DataFrame({"cost": [1.5, None]}, index=pd.Index(["=1+1", "b"], name="plan"))
    own = {"Advice": "Buy **more**.", "Costs/year": [frame, pl.DataFrame({"n": [[1]]})]}
    found = sheets(write_report(run, tmp_path / "r.XLSX", sections=own))
    assert list(found)[:4] == ["answer", "overview", "Costs year", "Costs year 2"]
    sentence = verdict(run, tmp_path)[0].replace("\u00a0", " ")
    assert found["answer"][2] == ["What happened", sentence]
    assert ["Advice", "Buy more."] in found["answer"]
    assert found["Costs year"] == [["plan", "cost"], ["=1+1", 1.5], ["b", ""]]


def test_view_of_a_sweep_has_a_workbook(sweep, tmp_path):
    found = sheets(sweep.view().save(tmp_path / "r.xlsx"))
    assert dict(found["answer"])["Verdict"].startswith("Mean latency rose")
    assert len(found["runs"]) == 1 + 16


def test_workbook_is_replaced_only_until_it_is_edited(run, tmp_path):
    path = write_report(run, tmp_path / "r.xlsx")
    first = path.read_bytes()
    assert write_report(run, path).read_bytes() == first
    with zipfile.ZipFile(path) as archive:
        parts = {name: archive.read(name) for name in archive.namelist()}
    with zipfile.ZipFile(path, "w") as archive:
        for name, part in parts.items():
            archive.writestr(name, part.replace(b"2000-01-01", b"2026-01-01"))
    with pytest.raises(FileExistsError, match="is not a report"):
        write_report(run, path)


def test_pdf_is_replaced_only_until_it_is_edited(run, tmp_path, commands):
    path = views.explore(run).save(tmp_path / "r.pdf")
    assert b"D:20000101000000+" in views.explore(run).save(path).read_bytes()
    assert [each.name for each in tmp_path.iterdir()] == ["r.pdf"]
    for content in (path.read_bytes() + b"(a note)\nstartxref\n99\n%%EOF\n", PDF):
        path.write_bytes(content)
        with pytest.raises(FileExistsError):
            views.explore(run).save(path)


@pytest.mark.parametrize("user", [0, 1000])
def test_browser_has_no_network_and_keeps_its_sandbox_unless_root(
    commands, monkeypatch, tmp_path, user
):
    monkeypatch.setattr(os, "geteuid", lambda: user, raising=False)
    browser.printed("page", tmp_path)
    assert ("--no-sandbox" in commands[0]) == (user == 0)
    assert "--host-resolver-rules=MAP * ~NOTFOUND" in commands[0]


@pytest.mark.parametrize(
    ("platform", "program"),
    [
        ("win32", "Microsoft/Edge/Application/msedge.exe"),
        ("darwin", "Applications/Google Chrome.app/Contents/MacOS/Google Chrome"),
    ],
)
def test_browser_is_found_at_its_usual_place(monkeypatch, tmp_path, platform, program):
    (tmp_path / program).parent.mkdir(parents=True)
    (tmp_path / program).touch()
    for name in ("PROGRAMFILES(X86)", "HOME", "USERPROFILE"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.delenv(browser.BROWSER, raising=False)
    monkeypatch.setattr("shutil.which", lambda name: None)
    monkeypatch.setattr(sys, "platform", platform)
    assert str(tmp_path / program) in browser.browsers()


@pytest.mark.parametrize(
    ("name", "found", "remedy"),
    [
        ("r.pdf", [], "no Chrome, Edge or Chromium installation was found. Install"),
        ("r.pdf", ["missing-browser"], "missing-browser could not be started"),
        ("r.docx", [], r"ends in \.html, \.pdf, \.xlsx or \.md"),
    ],
)
def test_format_that_cannot_be_written_gives_html_and_a_remedy(
    sweep, monkeypatch, tmp_path, *, name, found, remedy
):
    monkeypatch.setattr(browser, "browsers", lambda: found)
    with pytest.warns(WrittenAsHtml, match=remedy) as caught:
        assert write_report(sweep, tmp_path / name).read_bytes().startswith(b"<!DOCTYPE html>")
    assert caught[0].filename == __file__


@pytest.mark.browser
@pytest.mark.skipif(not browser.browsers(), reason="no browser is installed")
def test_pdf_is_printed_with_the_answer_and_the_appendix(run, tmp_path):
    path = write_report(run, tmp_path / "r.pdf", sections="Buy three more places.")
    assert path.read_bytes().startswith(b"%PDF")
    if not shutil.which("pdftotext"):
        pytest.skip("pdftotext is not installed: apt install poppler-utils")
    text = subprocess.run(
        ["pdftotext", path, "-"], capture_output=True, text=True, check=True
    ).stdout
    assert (
        text.index("peaked at")
        < text.index("Buy three")
        < text.index("backend.served\n", text.index("Appendix"))
    )


def test_command_writes_a_workbook_and_warns_of_an_unknown_ending(run, tmp_path):
    run.save(tmp_path / "run")
    results = {
        name: CliRunner().invoke(
            app, ["report", str(tmp_path / "run"), "--out", str(tmp_path / name)]
        )
        for name in ("r.xlsx", "r.docx")
    }
    assert [each.exit_code for each in results.values()] == [0, 0]
    assert next(iter(sheets(tmp_path / "r.xlsx"))) == "answer"
    assert results["r.xlsx"].stderr == ""
    assert results["r.docx"].stderr.startswith(
        f"warning: {tmp_path / 'r.docx'} was written as HTML"
    )


def test_sweep_of_two_parameters_opens_with_its_extremes_and_its_plot(tmp_path):
    results = lab.sweep(
        lambda seed, a, b: a * b + seed, {"a": range(4), "b": range(4)}, seeds=2, workers=0
    )
    text = write_report(results, tmp_path / "r.html").read_text(encoding="utf-8")
    page = BeautifulSoup(text, "html.parser")
    assert (page.h1.text, page.section["id"]) == ("sweep of a and b", "answer")
    assert "value ranged from" in page.section.text
    assert "b=3" in page.select_one("#plot").text
    assert results.view()._repr_html_().count("<img") == 2  # the plot and the sliders


def test_values_of_a_table_reach_the_workbook_unchanged(sweep, tmp_path):
    text = "<r>fish & chips</r>"
    own = pl.DataFrame({"ok": [True], "id": [2**53 + 1], "short": [10**15 - 1], text: [text]})
    found = sheets(write_report(sweep, tmp_path / "r.xlsx", sections={"Mine": own}))["Mine"]
    assert [list(row) for row in found] == [own.columns, [True, str(2**53 + 1), 10**15 - 1, text]]
    assert found[1][0] is True


def test_text_that_is_too_long_for_a_cell_gives_a_warning(sweep, tmp_path):
    own = pl.DataFrame({"text": ["x" * 40_000]})
    with pytest.warns(UserWarning, match="sheet 'Mine' was truncated"):
        write_report(sweep, tmp_path / "r.xlsx", sections={"Mine": own})


STAYING_BROWSER = """
import pathlib, subprocess, sys, threading
child = [sys.executable, "-c", "import threading; threading.Event().wait(60)"]
subprocess.Popen(child, stdout=open(FIFO, "w"))
target = next(each for each in sys.argv if each.startswith("--print-to-pdf=")).partition("=")[2]
pathlib.Path(target).write_bytes(b"%PDF-1.4 printed\\nstartxref\\n0\\n%%EOF")
threading.Event().wait(60)
"""


@needs("os.mkfifo")
def test_pdf_of_a_browser_that_stays_is_used_and_outlasts_a_failed_print(
    sweep, monkeypatch, tmp_path
):
    program, fifo, path = tmp_path / "browser", tmp_path / "fifo", tmp_path / "r.pdf"
    os.mkfifo(fifo)
    program.write_text(f"#!{sys.executable}\nFIFO = {str(fifo)!r}{STAYING_BROWSER}", "utf-8")
    program.chmod(0o755)
    monkeypatch.setenv(browser.BROWSER, str(program))
    monkeypatch.setattr(browser, "PATIENCE", 30)
    with os.fdopen(os.open(fifo, os.O_RDONLY | os.O_NONBLOCK), "rb") as of_child:
        printed = write_report(sweep, path).read_bytes()
        assert select.select([of_child], [], [], 30)[0]  # it closes when the child has ended
    assert printed.startswith(b"%PDF-1.4 printed")

    program.unlink()
    with pytest.warns(WrittenAsHtml, match="still contains the previous PDF"):
        assert write_report(sweep, path).read_bytes() == printed
