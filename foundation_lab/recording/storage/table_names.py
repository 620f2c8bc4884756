"""Limits the event names of one recording, because each name takes a table and a file."""

from __future__ import annotations

from typing import Final

from foundation_lab.recording.texts.secrets import has_secrets
from foundation_lab.telemetry.pattern import is_free_form, without_span_ending

MOST_TABLES: Final = 2**16
"""The spine stores the number of a table in two bytes."""

MOST_FREE_FORM: Final = 500
"""Enough for the routes of a large server. More usually means an id in a name, as in
``GET /orders/17``, and every checkpoint would then write thousands of files."""

_USE_A_TEMPLATE: Final = "Use a fixed name such as 'GET /orders/{id}', and put values in fields."


class TableNames:
    """Decides whether a recorder may create a table for a new name."""

    def __init__(self) -> None:
        self._free_form: set[str] = set()

    def admit(self, name: str, number: int) -> None:
        """Raise `ValueError` unless the table with this number may be created."""
        if number >= MOST_TABLES:
            raise ValueError(f"A run can have {MOST_TABLES:,} event names. {_USE_A_TEMPLATE}")
        # The events of a span count as one name, so that no span starts without being able to end.
        stem = without_span_ending(name)
        if stem in self._free_form or not is_free_form(name):
            return
        if len(self._free_form) >= MOST_FREE_FORM:
            raise ValueError(
                f"A run can have {MOST_FREE_FORM} event names with spaces or punctuation. "
                f"{_USE_A_TEMPLATE}"
            )
        if has_secrets(stem):
            raise ValueError(
                "An event name cannot contain a query string, password or token, because reports "
                f"show it. {_USE_A_TEMPLATE}"
            )
        self._free_form.add(stem)
