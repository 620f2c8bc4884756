"""Examples in `docs/` run, services and events are documented, and links resolve."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from docs.site import generated
from foundation_lab import services
from foundation_lab.scenario.build import build
from foundation_lab.scenario.load import load_scenario
from foundation_lab.services import Service

DOCS = Path(__file__).parents[1] / "docs"
PAGES = {page: page.read_text(encoding="utf-8") for page in sorted(DOCS.rglob("*.md"))}
BLOCKS = [
    pytest.param(block, id=f"{page.parent.stem}-{page.stem}-{number}")
    for page, text in PAGES.items()
    if page.parent.name != "start"
    for number, block in enumerate(re.findall(r"```python\n(.*?)```", text, re.DOTALL), 1)
]
SCENARIOS = [
    pytest.param(block, id=f"{page.parent.stem}-{page.stem}-{number}")
    for page, text in PAGES.items()
    for number, block in enumerate(re.findall(r"```yaml\n(.*?)```", text, re.DOTALL), 1)
    if re.search(r"^(services|agents):", block, re.MULTILINE) and "recording:" not in block
]
SERVICES = sorted(
    name
    for name in services.__all__
    if isinstance(one := getattr(services, name), type) and issubclass(one, Service)
)


@pytest.mark.slow
@pytest.mark.parametrize("block", BLOCKS)
def test_python_example_in_the_docs_runs(block: str) -> None:
    exec(compile(block, "docs", "exec", dont_inherit=True), {"__name__": "docs"})


@pytest.mark.parametrize("block", SCENARIOS)
def test_scenario_example_in_the_docs_runs(tmp_path: Path, block: str) -> None:
    whole = "" if "seed:" in block else "name: docs\ndescription: A block.\nseed: 1\nhorizon: 20\n"
    path = tmp_path / "docs.yaml"
    path.write_text(whole + block, encoding="utf-8")
    for variant in (None, *load_scenario(path).variants):
        sim = build(load_scenario(path, variant=variant, until=20))
        sim.run(until=20)
        sim.check_invariants()


@pytest.mark.slow
def test_examples_keys_and_events_equal_their_source() -> None:
    outdated = [page.relative_to(DOCS).as_posix() for page in generated.outdated()]
    assert not outdated, "run `make manual` (python -m docs.site.generated) and commit docs/"


def test_a_marker_gets_its_example_once() -> None:
    page = "Text\n\n<!-- example: analytics.change_points -->\n\nMore\n"
    filled = generated.with_examples(page)
    assert "```pycon\n>>> from foundation_lab.analytics import change_points\n" in filled
    assert filled.endswith("```\n\nMore\n")
    assert generated.with_examples(filled.replace(">>> ", ">>> edited = ")) == filled


def test_no_comment_stands_for_text_that_a_code_host_would_not_show() -> None:
    comments = {each for text in PAGES.values() for each in re.findall(r"<!--.*?-->", text)}
    others = {each for each in comments if not each.startswith("<!-- example: ")}
    assert others == {generated.NOTICE}, "link to the tables in docs/reference instead"


@pytest.mark.parametrize("name", [name for name in SERVICES if name != "Service"])
def test_every_service_has_a_page(name: str) -> None:
    written = [text for page, text in PAGES.items() if generated.REFERENCE not in page.parents]
    assert any(f"`{name}`" in text for text in written)


def headings(text: str) -> set[str]:
    """Return the anchors that GitHub generates for the headings of a page."""
    titles = re.findall(r"^#+ (.*)$", text, re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(DOCS)))
def test_links_between_pages_resolve(page: Path) -> None:
    prose = re.sub(r"```.*?```", "", PAGES[page], flags=re.DOTALL)
    for target in re.findall(r"\]\((?!https?:)([^)\s]+)\)", prose):
        path, _, anchor = target.partition("#")
        other = (page.parent / path).resolve() if path else page
        assert other.exists(), target
        if anchor:
            assert anchor in headings(other.read_text(encoding="utf-8")), target
