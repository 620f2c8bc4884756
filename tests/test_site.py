"""The site builds, lists every page and public name, and answers questions."""

import inspect
import posixpath
import re
from pathlib import Path
from pkgutil import resolve_name

import griffe
import pytest
from ruamel.yaml import YAML

import foundation_lab
from docs.site import overview, reference
from docs.site.__main__ import _linked, build, path_in_site, stage
from tests.reporting.chromium import CHROMIUM, FLAGS

ROOT = Path(__file__).parents[1]


def test_reference_has_every_public_class_and_function():
    listed = [each.value for each in reference.public_names()]
    values = [getattr(foundation_lab, name) for name in foundation_lab.__all__]
    defined = [each for each in values if inspect.isclass(each) or inspect.isroutine(each)]
    assert [each for each in defined if each not in listed] == []


@pytest.mark.parametrize(
    ("current", "alias"),
    [
        ("testing.assert_event", "testing.assert_telemetry_event"),
        ("reporting.write_report", "lab.report"),
    ],
)
def test_reference_lists_a_name_and_its_alias_with_the_same_page(current, alias):
    names = reference.public_names()
    (listed,) = (each for each in names if each.path == current)
    pages = dict(reference.pages(names))
    for package, _, name in (current.partition("."), alias.partition(".")):
        link = re.search(rf"\[`{name}`\]\((.*?)\)", pages[f"reference/{package}/index.md"])[1]
        assert posixpath.normpath(f"reference/{package}/{link}") == listed.page


def test_overview_links_each_main_name_to_its_reference_page(tmp_path):
    stage(tmp_path)
    text = (tmp_path / "pages/api.md").read_text(encoding="utf-8")
    links = dict(re.findall(r"\[`([\w.]+)`\]\((.*?)\)", text))
    assert all((tmp_path / "pages" / link.partition("#")[0]).exists() for link in links.values())
    for name in (name for names in overview.MAIN_NAMES.values() for name in names):
        path, _, method = links[name].partition("#")
        page = (tmp_path / "pages" / path).read_text(encoding="utf-8")
        shown = resolve_name(re.search(r"(?m)^::: (.*)", page)[1])
        if method:
            shown = getattr(shown, method.rpartition(".")[2])
        assert inspect.unwrap(shown) is inspect.unwrap(overview.value_of(name))


def test_no_description_of_a_result_is_parsed_as_its_name_or_type():
    *_, plugin = YAML(typ="safe").load(ROOT / "docs/site/site.yml")["plugins"]
    options = plugin["mkdocstrings"]["handlers"]["python"]["options"]["docstring_options"]
    values = [each.value for each in reference.public_names()]
    classes = [base for each in values for base in getattr(each, "__mro__", ())]
    ours = {each for each in classes if each.__module__.startswith("foundation_lab.")}
    values += [member for each in ours for name, member in vars(each).items() if name[0] != "_"]
    results = [
        result
        for text in filter(None, map(inspect.getdoc, values))
        for section in griffe.Docstring(text).parse("google", warnings=False, **options)
        if section.kind.value in {"returns", "yields"}
        for result in section.value
    ]
    assert len(results) > 50
    assert [(each.name, each.annotation) for each in results if each.name or each.annotation] == []


def test_no_signature_has_parameters_that_its_source_does_not_show():
    values = [each.value for each in reference.public_names()]
    functions = [each.__init__ if inspect.isclass(each) else each for each in values]
    for function in filter(inspect.isfunction, functions):
        written = inspect.signature(inspect.unwrap(function)).parameters
        assert list(inspect.signature(function).parameters) == list(written), function.__qualname__


def test_link_whose_text_has_brackets_is_rewritten():
    link = "[`lab[full]`](docs/guide/install.md)"
    assert _linked(link, ROOT / "README.md", {}, set()) == "[`lab[full]`](guide/install.md)"


def test_every_page_is_in_the_navigation(tmp_path):
    stage(tmp_path)
    navigation = str(YAML(typ="safe").load(tmp_path / "mkdocs.yml")["nav"])
    pages = [path_in_site(page) for page in ROOT.glob("docs/**/*.md")]
    assert [page for page in pages if f"'{page}'" not in navigation] == []


def test_navigation_and_index_list_the_guide_in_the_same_order():
    sections = YAML(typ="safe").load(ROOT / "docs/site/site.yml")["nav"]
    index = (ROOT / "docs/README.md").read_text(encoding="utf-8")
    page = re.compile(r"guide/\w+\.md")
    assert page.findall(index) == page.findall(str(sections))


def test_reference_lists_the_methods_of_base_classes_without_a_page() -> None:
    classes = {each.name: each.value for each in reference.public_names()}
    with_pages = [value for name, value in classes.items() if name != "Participant"]
    assert "up" in reference._inherited(classes["Agent"], with_pages)
    assert reference._inherited(classes["Agent"], list(classes.values())) == []


QUESTIONS = {
    "how do I test a retry with my own client?": "guide/test/",
    "what broke?": "incidents/",
    "did the deployment make an endpoint slower?": "incidents/",
    "how many nurses does my clinic need?": "guide/simpy/",
    "would this rule have paged?": "guide/alerts/",
    "what is a closed-loop workload?": "workload/",
    "what does half_open_rule do?": "circuit_breaker/",
    "how many replicas do we need for the peak?": "forecasts/",
    "can I import nginx logs from our kiosks?": "inputs/|commands/",  # no page has all the words
    "why does my test hang?": "virtual_time/",
    "bulkhaed": "bulkhead/",
}


@pytest.mark.browser
def test_search_answers_questions_with_the_right_page(tmp_path):
    stage(tmp_path)
    linked_into = tmp_path / "pages/reference/simulation/Simulation.md"  # api.md names a method
    for package in reference.PACKAGES:
        for page in set(tmp_path.glob(f"pages/reference/{package}/*.md")) - {linked_into}:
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
