"""The diagram of an explanation can be read on a screen of any width."""

import pytest

from foundation_lab import lab
from tests.experiments.explain.histories import lost_write
from tests.reporting.chromium import CHROMIUM, FLAGS, FLAWS, NEEDS_CHROMIUM

pytestmark = NEEDS_CHROMIUM

TEXTS_OUTSIDE = """(panel) => {
  const room = panel.getBoundingClientRect();
  const isOutside = ({ left, right }) => left < room.left - 1 || right > room.right + 1;
  const texts = [...panel.querySelectorAll(".sliding span")];
  return [texts.length, texts.filter((text) => isOutside(text.getBoundingClientRect())).length];
}"""


def test_no_text_leaves_the_operations_or_the_diagram(tmp_path):
    path = lab.explain(lost_write()).report(tmp_path / "story.html")

    with pytest.importorskip("playwright.sync_api").sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=CHROMIUM, args=FLAGS).new_page()
        page.goto(path.as_uri())
        for width in (1200, 390, 320):
            page.set_viewport_size({"width": width, "height": 800})
            for panel, least in zip(page.locator(".panel").all(), (3, 10), strict=True):
                texts, outside = panel.evaluate(TEXTS_OUTSIDE)
                assert texts >= least
                assert outside == 0
            assert page.locator(".sideways").evaluate("(e) => e.scrollWidth <= e.clientWidth")
            assert page.evaluate(FLAWS) == []
