"""Maps between the two names of a span attribute that was read from a table.

An attribute's key, such as ``db.system``, is the same in every format. The attribute is also kept
under its column heading, such as ``attributes.db.system``. A result mentions only one of the two.
"""

from __future__ import annotations

import re
from typing import Final

import polars as pl

from foundation_lab.recording.calls.table import SCHEMA
from foundation_lab.recording.manifest.schema import Facts
from foundation_lab.recording.texts.redaction import is_shown

_HEADING: Final = re.compile(r"(?i)(?:(?:span|resource)?[._]?attributes|(?:service)?tags)\.(.+)")


def key_in(heading: str) -> str | None:
    """Return the key of the attribute that a heading names, if any.

    >>> key_in("SpanAttributes.db.system"), key_in("db.system")
    ('db.system', None)
    """
    found = _HEADING.fullmatch(heading)
    return found[1] if found else None


def copies_in(rows: pl.DataFrame) -> dict[str, str]:
    """Map each heading that only duplicates an attribute's own column to that column."""
    copies = {}
    for heading in rows.columns:
        key = key_in(heading)
        own = "node" if key == "host.name" else key
        if own is None or own not in rows:
            continue
        pairs = pl.DataFrame([rows[own], rows[heading]])
        if pairs.n_unique() == rows[own].n_unique() == rows[heading].n_unique():
            copies[heading] = own
    return copies


def without_copies(rows: pl.DataFrame, facts: Facts) -> pl.DataFrame:
    """Return rows with each attribute under its key, unless pages may show only its heading."""
    surplus = set()
    for heading, key in copies_in(rows).items():
        needs_heading = is_shown(heading, facts) and not is_shown(key, facts)
        surplus.add(key if needs_heading and key not in SCHEMA else heading)
    return rows.drop(surplus)
