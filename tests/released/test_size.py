"""The release check of the package's growth."""

import pytest

from tests.released import size

DOCUMENTED = '''"""A module."""

# A comment.
LIMIT = (
    1  # another one
)
"""A constant,
in two lines."""
'''


def test_only_code_counts():
    assert size.size_of(DOCUMENTED) == (3, size.size_of("LIMIT = 1").nodes)


def test_joining_lines_keeps_the_nodes():
    assert size.size_of("a = 1; b = 2") == (1, size.size_of("a = 1\nb = 2").nodes)


@pytest.mark.parametrize(
    ("growth", "newest", "previous", "code"),
    [
        (5000, "", "", 0),
        (5001, "", "", 1),
        (5230, "The package grew by 5,230 lines of code.", "", 0),
        (5230, "It grew by about 5,200 lines\nof code.", "", 0),
        (6000, "The package grew by 5,230 lines of code.", "", 1),
        (5230, "", "The package grew by 5,230 lines of code.", 1),
    ],
)
@pytest.mark.parametrize("heading", ["Unreleased", "1.1.0 - 2027-02-01"])
def test_growth_beyond_the_budget_must_be_stated(tmp_path, heading, growth, newest, previous, code):
    files = {
        "CHANGELOG.md": f"# Changelog\n## {heading}\n{newest}\n## 1.0.0 - 2027-01-01\n{previous}",
        "tests/released/1.0.0/size.json": '{"lines": 10, "nodes": 40}',
        "foundation_lab/part/module.py": "pass\n" * (10 + growth),
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text, encoding="utf-8")
    assert size.check(tmp_path)[0] == code
