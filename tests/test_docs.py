"""The manual equals its sources, stays short, and its links resolve; tests/manual runs it."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from docs.site import generated, keys, metrics, warning_classes
from foundation_lab import services
from foundation_lab.services import Service

DOCS = Path(__file__).resolve().parents[1] / "docs"
PAGES = {page: page.read_text(encoding="utf-8") for page in sorted(DOCS.rglob("*.md"))}
WRITTEN = {page: text for page, text in PAGES.items() if not text.startswith(generated.NOTICE)}
SERVICES = sorted(
    name
    for name in services.__all__
    if isinstance(one := getattr(services, name), type) and issubclass(one, Service)
)


def test_examples_keys_and_events_equal_their_source() -> None:
    outdated = [page.relative_to(DOCS).as_posix() for page in generated.outdated()]
    assert not outdated, "run `make manual` (python -m docs.site.generated) and commit docs/"


def test_a_metric_without_a_meaning_fails_the_manual(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(metrics, "KEYS", [*metrics.KEYS, "fastest"])
    with pytest.raises(LookupError, match="fastest"):
        metrics.page()


def test_a_warning_without_a_remedy_fails_the_manual(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delitem(warning_classes.REMEDIES, "UnstartedCall")  # none of its bases is built in
    with pytest.raises(LookupError, match="UnstartedCall"):
        warning_classes.page()


def test_a_marker_gets_its_example_once() -> None:
    page = "Text\n\n<!-- example: analytics.heat_map -->\n\nMore\n"
    filled = generated.with_examples(page)
    assert "```pycon\n>>> from foundation_lab.analytics import heat_map\n" in filled
    assert filled.endswith("```\n\nMore\n")
    assert generated.with_examples(filled.replace(">>> ", ">>> edited = ")) == filled


def test_no_comment_stands_for_text_that_a_code_host_would_not_show() -> None:
    comments = {each for text in PAGES.values() for each in re.findall(r"<!--.*?-->", text)}
    others = {each for each in comments if not each.startswith("<!-- example: ")}
    assert others == {generated.NOTICE}, "link to the tables in docs/reference instead"


@pytest.mark.parametrize("name", [name for name in SERVICES if name != "Service"])
def test_every_service_has_an_entry(name: str) -> None:
    advice = f"describe `{name}` in docs/components.md"
    assert f"`{name}`" in WRITTEN[DOCS / "components.md"], advice


def links(page: Path) -> list[tuple[Path, str]]:
    """Return the files and anchors that a page links to."""
    prose = re.sub(r"```.*?```", "", page.read_text(encoding="utf-8"), flags=re.DOTALL)
    targets = [each.partition("#") for each in re.findall(r"\]\((?!https?:)([^)\s]+)\)", prose)]
    return [
        ((page.parent / path).resolve() if path else page, anchor) for path, _, anchor in targets
    ]


def test_every_page_is_at_most_two_links_from_the_index() -> None:
    index = DOCS / "README.md"
    near = {file for file, _ in links(index)} & PAGES.keys()
    further = {file for page in near for file, _ in links(page)}
    advice = "link the page in docs/README.md"
    assert PAGES.keys() - {index} - near - further == set(), advice


def headings(text: str) -> set[str]:
    """Return the anchors that GitHub generates for the headings of a page."""
    titles = re.findall(r"^#+ (.*)$", text, re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


def broken_links(page: Path) -> list[tuple[Path, str]]:
    return [
        (file, anchor)
        for file, anchor in links(page)
        if not file.exists() or (anchor and anchor not in headings(file.read_text("utf-8")))
    ]


def test_links_between_pages_resolve() -> None:
    assert {page: broken for page in PAGES if (broken := broken_links(page))} == {}


def test_links_of_the_readme_resolve() -> None:
    assert (DOCS / "report.png", "") in links(DOCS.parent / "README.md")
    assert broken_links(DOCS.parent / "README.md") == []


def test_every_picture_is_shown() -> None:
    shown = {file for page in [*PAGES, DOCS.parent / "README.md"] for file, _ in links(page)}
    assert {*DOCS.rglob("*.svg"), *DOCS.rglob("*.png")} - shown == set()


def test_key_that_several_kinds_share_is_described_once_and_named_by_each():
    page = keys.page("workload")
    kinds, shared = page.split("## Shared keys")
    assert "| `deadline` |" in shared
    assert "| `deadline` |" not in kinds
    assert kinds.count("`deadline`") == kinds.count("## kind:")
    assert "**required**" not in shared


def test_values_of_keys_are_not_mistaken_for_seconds_names_or_alternatives():
    assert "| `at_least` | number ≥ 0 |" in keys.page("objective")
    assert "| `from` | seconds ≥ 0 or date and time |" in keys.page("workload")
    assert "| `children` | list of (name or [child](child.md)) |" in keys.page("supervisor")
