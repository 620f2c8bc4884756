"""The user agent and the ``key=value`` fields of lines in the combined format, as columns."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.formats.logs.line_formats import QUOTED

if TYPE_CHECKING:
    from foundation_lab.formats.attributes import AttributeFilter

_SAMPLE: Final = 300
"""The number of lines of a block in which the keys are looked for."""

_USER_AGENT: Final = "user_agent"
_AFTER_REQUEST: Final = (
    r'" +"?(?:[0-9]{1,3}|-)"? [-0-9]+'
    rf'(?: +{QUOTED} +"(?<{_USER_AGENT}>(?:[^"\\]|\\.)*)")?(?<rest>.*)'
)
_KEY: Final = r"[A-Za-z_][-A-Za-z0-9_.]*"


def labels_of(lines: pl.Series, attributes: AttributeFilter) -> list[pl.Series]:
    """Return a column for each field after the size that the lines have and the import wants."""
    sample = _by_pattern(lines.gather_every(len(lines) // _SAMPLE + 1))
    has_agents = sample[_USER_AGENT].count() > 0 and attributes.wants_column(sample[_USER_AGENT])
    keys = [
        key
        for key in _keys(sample["rest"])
        if attributes.wants_column(_values(sample["rest"], key))
    ]
    if not has_agents and not keys:
        return []
    fields = _by_quotes(lines)
    values = [_values(fields["rest"], key) for key in keys]
    return [fields[_USER_AGENT], *values] if has_agents and _USER_AGENT not in keys else values


def _by_pattern(lines: pl.Series) -> pl.DataFrame:
    return lines.str.extract_groups(_AFTER_REQUEST).struct.unnest()


def _by_quotes(lines: pl.Series) -> pl.DataFrame:
    """Return the same as `_by_pattern`, which is slow, and so gets only the unusual lines."""
    # The parts are: address and time, request, status and size, referrer, a space, agent, rest.
    _, _, status, _, space, agent, rest = lines.str.splitn('"', 7).struct.unnest()
    is_usual = (space == " ") & status.str.contains(r"^ [0-9]{3} [-0-9]+ $")
    is_usual = (is_usual & ~agent.str.ends_with("\\")).fill_null(value=False)
    fields = pl.DataFrame({_USER_AGENT: agent, "rest": rest})
    if is_usual.all():
        return fields
    others = (~is_usual).arg_true()
    found = _by_pattern(lines.gather(others))
    return pl.DataFrame([each.clone().scatter(others, found[each.name]) for each in fields])


def _keys(rests: pl.Series) -> list[str]:
    """Return the keys outside of quotation marks; a client can write anything inside them."""
    unquoted = rests.str.replace_all(QUOTED, '""')
    found = unquoted.str.extract_all(rf"(?:^|[ ,]){_KEY}=").explode().drop_nulls()
    return found.str.strip_chars(" ,=").unique(maintain_order=True).to_list()


def _values(rests: pl.Series, key: str) -> pl.Series:
    pattern = rf'^(?:(?:[^"]|{QUOTED})*?[ ,])?{re.escape(key)}=({QUOTED}|[^ ]*)'
    if not rests.str.contains('"', literal=True).any():
        pattern = rf"[ ,]{re.escape(key)}=([^ ]*)"  # several times as fast
    return rests.str.extract(pattern).str.strip_chars('",').alias(key)
