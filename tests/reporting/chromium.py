"""What tests need to open a page in Chromium and to find its flaws."""

import shutil

import pytest

CHROMIUM = shutil.which("chromium")
FLAGS = [
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-sync",
    "--disable-background-networking",
    "--disable-component-update",
]
NEEDS_CHROMIUM = [
    pytest.mark.browser,
    pytest.mark.skipif(CHROMIUM is None, reason="chromium is not installed: apt install chromium"),
]

FLAWS = """() => {
  const all = (css) => [...document.querySelectorAll(css)].filter((e) => e.checkVisibility());
  const box = (element) => element.getBoundingClientRect();
  const leaves = (a, b) => a.left < b.left - 1 || a.right > b.right + 1;
  const meets = (a, b) => a.width && b.width
    && a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
  return [
    ...all("html").filter((e) => e.scrollWidth > e.clientWidth),
    ...all(".fl :is(span, small, p, b)").filter((e) => leaves(box(e), box(e.closest("section")))),
    ...all(".box text:not(:empty)").filter((e) => leaves(box(e), box(e.parentNode.children[1]))),
    ...all(":is(.axis, .scale) span + span").filter((e) => meets(box(e), box(e.previousSibling))),
    ...all(".panel").filter((e) => box(e).width < (e.closest(".named") ? 60 : 90)),
    ...all(".panel:not(:is(.named, .bare) *)").filter((e) => e.offsetHeight < 13),
  ].map((e) => e.outerHTML.slice(0, 100));
}"""
