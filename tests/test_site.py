"""The tutorials work as written, and the site builds."""

import inspect
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from ruamel.yaml import YAML

import foundation_lab
from docs.site import reference
from docs.site.__main__ import build, stage
from tests.cli.test_cli import command_line
from tests.reporting.test_browser import CHROMIUM, FLAGS

ROOT = Path(__file__).parents[1]


def blocks(tutorial, language):
    text = (ROOT / "docs" / "start" / f"{tutorial}.md").read_text(encoding="utf-8")
    return re.findall(rf"```{language}\n(.*?)```", text, re.DOTALL)


@pytest.mark.slow
def test_outage_tutorial_finds_the_database_and_a_better_setting():
    *steps, comparison = "".join(blocks("outage", "python")).rpartition("\n[")
    names = {}
    exec(steps[0], names)
    before, after = eval(f"[{comparison}", names)
    assert before < after


@pytest.mark.slow
def test_tests_of_the_tutorial_pass(tmp_path):
    (tmp_path / "test_client.py").write_text("\n\n".join(blocks("test_without_sleep", "python")))
    command = [sys.executable, "-m", "pytest", "-q", "test_client.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "2 passed" in done.stdout, done.stdout


@pytest.mark.slow
def test_race_of_the_tutorial_is_found_and_mended(tmp_path):
    def search(program):
        (tmp_path / "test_pool.py").write_text(program)
        command = [sys.executable, "-m", "pytest", "-q", "--lab-search=100", "test_pool.py"]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    [program], [cure] = blocks("find_a_race", "python"), blocks("find_a_race", "text")

    assert "(test_pool.py:35) expires early just after it was woken" in search(program).stdout
    assert search(program.replace("        return await waiter\n", cure)).returncode == 0


@pytest.mark.slow
def test_commands_of_the_alert_tutorial_run(tmp_path):
    (tmp_path / "rules.yaml").write_text(blocks("alert_rule", "yaml")[0])
    for line in blocks("alert_rule", "sh"):
        done = command_line(*shlex.split(line)[1:], folder=tmp_path)
        assert done.returncode == 0, done.stderr
    assert "HighErrorRatio" in done.stdout


def test_reference_has_every_public_class_and_function():
    listed = [each.value for each in reference.public_names()]
    values = [getattr(foundation_lab, name) for name in foundation_lab.__all__]
    defined = [each for each in values if inspect.isclass(each) or inspect.isroutine(each)]
    assert [each for each in defined if each not in listed] == []


def test_most_public_names_have_an_example():
    values = [getattr(foundation_lab, name) for name in foundation_lab.__all__]
    assert (
        sum(">>> " in (each.__doc__ or "") for each in values if not inspect.ismodule(each)) >= 150
    )


@pytest.mark.slow
def test_every_page_is_in_the_navigation(tmp_path):
    stage(tmp_path)
    navigation = str(YAML(typ="safe").load(tmp_path / "mkdocs.yml")["nav"])
    pages = [page.relative_to(ROOT / "docs").as_posix() for page in ROOT.glob("docs/**/*.md")]
    assert [page for page in pages if f"'{page}'" not in navigation] == []


def test_reference_lists_the_methods_of_base_classes_without_a_page() -> None:
    classes = {each.name: each.value for each in reference.public_names()}
    with_pages = [value for name, value in classes.items() if name != "Participant"]
    assert "up" in reference._inherited(classes["Agent"], with_pages)
    assert reference._inherited(classes["Agent"], list(classes.values())) == []


QUESTIONS = {
    "how do I test a retry with my own client?": "start/test_without_sleep/",
    "which service made p99 worse?": "start/outage/",
    "how do I write a nightly batch?": "workloads/",
    "what does half_open_rule do?": "services/circuit_breaker/",
    "what would two more replicas bring?": "services/autoscaling/",
    "can I import nginx logs from our kiosks?": "telemetry_files/",  # no page has all these words
    "why does my test hang?": "testing/virtual_time/",
    "bulkhaed": "services/bulkhead/",
}


@pytest.mark.slow
@pytest.mark.browser
def test_search_answers_questions_with_the_right_page(tmp_path):
    stage(tmp_path)
    for page in tmp_path.glob("pages/reference/*/*.md"):
        page.write_text("# Left out, because docstrings take most of the build's time\n")
    assert build(tmp_path) == 0

    def serve(route):
        file = tmp_path / "site" / route.request.url.removeprefix("http://manual.test/")
        route.fulfill(path=file / "index.html" if file.is_dir() else file)

    playwright = pytest.importorskip("playwright.sync_api")
    with playwright.sync_playwright() as started:
        context = started.chromium.launch(executable_path=CHROMIUM, args=FLAGS).new_context()
        context.route("**", serve)
        page = context.new_page()
        page.goto("http://manual.test/", wait_until="networkidle")
        page.locator(".md-search__button").first.click()
        for question, answer in QUESTIONS.items():
            page.get_by_placeholder("Search").first.fill(question)
            first = page.locator('ol a[href*="h="]').first
            playwright.expect(first).to_have_attribute("href", re.compile(answer), timeout=30_000)
