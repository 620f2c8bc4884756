"""The kinds of the imported calls that are runs of agents, calls of tools and calls of models."""

from __future__ import annotations

from typing import Final

AGENT: Final = "agent"
TOOL: Final = "tool"
MODEL: Final = "model"

KINDS: Final = (AGENT, TOOL, MODEL)
