"""Options for a pytest that a test starts."""

RARE_COLLECTIONS = "tests.rare_collections"
"""A plugin for each run that can import the tests."""

WITHOUT_SLOW_PLUGINS = (
    "-p",
    "no:langsmith_plugin",
    "-p",
    "no:hypothesispytest",
    "-p",
    "no:randomly",
)
"""Each of these imports a large package in every run: langsmith, Hypothesis and numpy.

`tests/testing/plugin/test_together.py` tries our plugin together with the last two.
"""
