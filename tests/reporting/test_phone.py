"""At 390 px, no number is cut off and no text covers another, whatever the system."""

import random

import pytest

from foundation_lab import (
    Backend,
    ErrorRate,
    Simulation,
    SlowDown,
    Window,
    Workload,
    exponential,
    inject,
    lab,
    poisson,
)
from tests.reporting.chromium import CHROMIUM, FLAGS, NEEDS_CHROMIUM

pytestmark = NEEDS_CHROMIUM

UNREADABLE = """() => {
  const pieces = [], found = [];
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const node = texts.currentNode, parent = node.parentElement, text = node.data.trim();
    if (!text || parent.closest("select")) continue;
    if (!parent.checkVisibility({ visibilityProperty: true })) continue;
    const range = new Range();
    range.selectNode(node);
    let [left, right, top, bottom] = [0, document.documentElement.clientWidth, -Infinity, Infinity];
    for (let outer = parent; outer; outer = outer.parentElement) {
      if (getComputedStyle(outer).overflowX === "visible") continue;
      const box = outer.getBoundingClientRect();
      [left, right] = [Math.max(left, box.left), Math.min(right, box.right)];
      [top, bottom] = [Math.max(top, box.top), Math.min(bottom, box.bottom)];
    }
    for (const box of range.getClientRects()) {
      if (box.width < 1) continue;
      const isCut = box.left < left - 1 || box.right > right + 1;
      if (isCut && /\\d/.test(text)) found.push(`cut off: ${text}`);
      const blank = box.height / 4; // above and below the letters
      pieces.push({ text, node, left: Math.max(box.left, left), right: Math.min(box.right, right),
        top: Math.max(box.top + blank, top), bottom: Math.min(box.bottom - blank, bottom) });
    }
  }
  const shown = pieces.filter((each) => each.right - each.left > 1 && each.top < each.bottom);
  shown.sort((one, other) => one.top - other.top).forEach((one, at) => {
    for (let next = at + 1; shown[next]?.top < one.bottom; next++) {
      const other = shown[next];
      if (other.node !== one.node && one.left < other.right - 1 && other.left < one.right - 1) {
        found.push(`overlap: ${one.text} | ${other.text}`);
      }
    }
  });
  return found;
}"""

NAMES = [
    "web{}",
    "partner-{}-uploads",
    "checkout_api_mobile_customers_region_{:02}_authenticated_v2",
]


def system(shape, streams, slots=1, seed=1):
    """Return clients on their own or on shared backends, with up to three faults."""
    draw, sim = random.Random(shape), Simulation(seed=seed, name="random")
    name, backends = NAMES[shape % len(NAMES)], []
    for number in range(streams):
        if not backends or draw.random() < 0.6:
            time = exponential(mean=draw.choice([0.0004, 0.02, 0.15]))
            own = name.format(number) + "_store"
            backends.append(Backend(sim, own, concurrency=slots, service_time=time))
        arrivals = poisson(rate=draw.uniform(1, 60 / (streams + 2)))
        Workload(sim, name.format(number), arrivals, draw.choice(backends).request)
    for _ in range(draw.randint(0, 3)):
        fault = draw.choice([ErrorRate(rate=0.6), SlowDown(factor=draw.choice([4, 40]))])
        when = Window(start=draw.uniform(2, 27), duration=draw.uniform(0.5, 12))
        inject(sim, draw.choice(backends), fault, when=when)
    return sim


@pytest.fixture(scope="module")
def reports(tmp_path_factory):
    """Written before the browser starts, whose event loop then runs in this thread."""
    folder, found = tmp_path_factory.mktemp("phone"), {}
    for shape, streams in enumerate([1, 3, 6, 11, 2, 20]):
        arguments = {"shape": shape, "streams": streams}
        run = lab.run(system, until=30, overrides=arguments)
        found[f"run of {streams}"] = run.report(folder / f"run{streams}.html")
        if streams in {3, 20}:
            wider = lab.run(system, until=30, overrides=arguments | {"slots": 3})
            found[f"comparison of {streams}"] = lab.compare(run, wider).report(
                folder / f"comparison{streams}.html"
            )
    found["chain of services"] = lab.run("slow_payments", until=2).report(folder / "chain.html")
    return found


@pytest.fixture(scope="module")
def phone(reports):
    with pytest.importorskip("playwright.sync_api").sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=FLAGS)
        yield browser.new_page(offline=True, viewport={"width": 390, "height": 800})


def test_reports_on_random_systems_are_readable(phone, reports):
    found = {}
    for name, path in reports.items():
        phone.goto(path.as_uri())
        phone.evaluate("document.querySelectorAll('details').forEach((each) => (each.open = true))")
        found[name] = phone.evaluate(UNREADABLE)
    assert found == {name: [] for name in reports}


def test_the_check_notices_both_flaws(phone):
    phone.set_content(
        '<p style="width:40px;overflow:auto;white-space:nowrap">47.9 ms → 8.21 s</p>'
        '<p>web<span style="margin-left:-20px">peak</span></p><p>fine, 1 s</p>'
    )
    assert phone.evaluate(UNREADABLE) == ["cut off: 47.9 ms → 8.21 s", "overlap: web | peak"]
