"""Compares the reports of `failures.py` in two installations.

As a program, it takes the paths of the light and of the full installation's pytest.
"""

import difflib
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree as ET

OPTIONS = ["-q", "-p", "foundation_lab.testing.plugin", "-W", "error", "--tb=short", "-r", "N"]

_VARIES = re.compile(r"0x[0-9a-fA-F]+| in [\d.]+s.*|[^\s(]*foundation_lab(?=[/\\])")
_MISTAKES = ("ImportError", "ModuleNotFound", "MissingDependency", "AttributeError", "TypeError")


def compare(light, full, folder):
    """Check that two commands that start pytest report the same failures."""
    shutil.copy(Path(__file__).with_name("failures.py"), folder / "test_failures.py")
    one, other = _report(light, folder), _report(full, folder)
    assert one == other, "\n".join(difflib.unified_diff(one.splitlines(), other.splitlines()))
    assert not any(mistake in one for mistake in _MISTAKES), one
    assert "t=1 to 2  b -> c  say: one" in one, one


def _report(command, folder):
    done = subprocess.run(
        [*command, *OPTIONS, "--junitxml=results.xml", "test_failures.py"],
        cwd=folder,
        env={**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTHONUTF8": "1"},
        capture_output=True,
        encoding="utf-8",
        check=False,
    )
    tests = list(ET.parse(folder / "results.xml").iter("testcase"))
    passed = [one.get("name") for one in tests if not {"failure", "error"} & {p.tag for p in one}]
    assert tests, done.stdout + done.stderr
    assert passed == []
    return _VARIES.sub("", done.stdout)


if __name__ == "__main__":
    compare(sys.argv[1:2], sys.argv[2:3], Path.cwd())
