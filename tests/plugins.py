"""Options for a pytest that a test starts with all plugins that are installed."""

WITHOUT_SLOW_PLUGINS = ("-p", "no:langsmith_plugin")
"""Langgraph installs this plugin, whose import doubles the time in which pytest starts."""
