"""The example of the page on hosts, which needs FastAPI."""

import re
import sys

import pytest

from tests import downloads
from tests.manual.blocks import blocks_of, path_of
from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]


@pytest.mark.download
@pytest.mark.skipif(sys.platform != "linux", reason="sockets in memory")
def test_search_finds_the_double_charge_but_not_after_the_remedy(pytester, tmp_path):
    def search(source):
        pytester.makepyfile(test_charge=source)
        return run_pytest(pytester, "--lab-search=50", "-W", "ignore", inside=False)

    pytest.importorskip("uvicorn")
    example, story = (block.text for block in blocks_of("testing/hosts"))
    (remedy,) = re.findall(r"`(if key .*?)`", path_of("testing/hosts").read_text(encoding="utf-8"))
    packages = ("fastapi==0.168.5", "annotated-doc")  # the rest is installed with the other tests
    downloads.pip("install", *packages, "--no-deps", "--no-compile", "--target", tmp_path)
    pytester.syspathinsert(tmp_path)
    found = search(example)
    found.stdout.fnmatch_lines(["*assert ?'order-1', 'order-1'? == ?'order-1'?"])
    found.stdout.re_match_lines([" +".join(line.split()) for line in story.splitlines()])
    search(example.replace("if key not in seen:", remedy)).assert_outcomes(passed=1)
