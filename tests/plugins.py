"""Options for a pytest that a test starts with all plugins that are installed."""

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
