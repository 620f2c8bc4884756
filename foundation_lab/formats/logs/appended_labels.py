"""The user agent and the ``key=value`` fields of lines in the combined format, as columns."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.formats.logs.line_formats import QUOTED
from foundation_lab.formats.tabular.further_columns import further_heading
from foundation_lab.tables.roles.columns import HEADINGS

if TYPE_CHECKING:
    from foundation_lab.formats.attributes import AttributeFilter
    from foundation_lab.tables.roles.dialects import Dialect

_SAMPLE: Final = 100
"""The number of lines of a block in which the keys are looked for."""

_USER_AGENT: Final = "user_agent"
_AFTER_REQUEST: Final = (
    r'" +"?(?:[0-9]{1,3}|-)"? [-0-9]+'
    rf'(?: +{QUOTED} +"(?<{_USER_AGENT}>(?:[^"\\]|\\.)*)")?(?<rest>.*)'
)
_PRODUCT: Final = r"^(?:-|[A-Za-z][^=/]*(?:/.*)?)$"
"""A user agent; some formats have a time or an address in its place."""
_KEY: Final = r"[A-Za-z_][-A-Za-z0-9_.]*"


def add_labels(lines: pl.DataFrame, dialect: Dialect, attributes: AttributeFilter) -> pl.DataFrame:
    """Return lines with a column for each field after the size that the import keeps.

    The user agent may be cut out of the text. It is half of a line, so the patterns of the format
    then save the time that this function takes.
    """
    texts = lines["text"]
    sample = texts.gather_every(len(texts) // _SAMPLE + 1)
    _, agents, rests = _by_pattern(sample)
    unused = [key for key in _keys(rests) if key not in dialect.headings()]
    keys = [key for key in unused if attributes.wants_column(_values(rests, key))]
    are_agents = 2 * agents.str.contains(_PRODUCT).sum() > agents.count()
    has_agents = are_agents and _USER_AGENT not in keys and attributes.wants_column(agents)
    if not has_agents and not keys:
        return lines
    is_usual = are_agents and _by_quotes(sample)[_USER_AGENT].equals(agents)
    texts, agents, rests = _by_quotes(texts) if is_usual else _by_pattern(texts)
    labels = [agents] if has_agents else []
    labels += [_values(rests, key) for key in keys]
    return lines.with_columns(texts, *(each.alias(_heading(each.name)) for each in labels))


def _heading(key: str) -> str:
    """Return the heading of a field; only that of nginx's completion may get a role."""
    return key if key in HEADINGS["completion"] else further_heading(key)


def _by_pattern(lines: pl.Series) -> pl.DataFrame:
    """Return the text, the user agent and the rest of each line."""
    return lines.to_frame().hstack(lines.str.extract_groups(_AFTER_REQUEST).struct.unnest())


def _by_quotes(lines: pl.Series) -> pl.DataFrame:
    """Return the same as `_by_pattern`, but faster, and with texts that lack the user agent."""
    up_to_referrer, after_referrer = lines.str.splitn('" "', 2).struct.unnest()
    agent, rest = after_referrer.str.splitn('"', 2).struct.unnest()
    fields = pl.DataFrame(
        {"text": up_to_referrer + '" "-"' + rest, _USER_AGENT: agent, "rest": rest}
    )
    others = (rest.is_null() | agent.str.ends_with("\\")).arg_true()
    if others.is_empty():
        return fields
    found = _by_pattern(lines.gather(others))
    return pl.DataFrame([each.clone().scatter(others, found[each.name]) for each in fields])


def _keys(rests: pl.Series) -> list[str]:
    """Return the keys outside of quotation marks; a client can write anything inside them."""
    unquoted = rests.str.replace_all(QUOTED, '""').str.join(" ").item()
    return list(dict.fromkeys(re.findall(rf"[ ,]({_KEY})=", unquoted)))


def _values(rests: pl.Series, key: str) -> pl.Series:
    """Return the value of a key in each of some texts."""
    pair = rf"{re.escape(key)}=({QUOTED}|[^ ]*)"
    values = rests.str.extract(f"[ ,]{pair}")
    repeated = (rests.str.count_matches(f"{key}=", literal=True) > 1).arg_true()
    if len(repeated):  # the key may stand inside the quotation marks of another field
        outside = rests.gather(repeated).str.extract(rf'^(?:[^"]|{QUOTED})*?[ ,]{pair}')
        values = values.scatter(repeated, outside)
    return values.str.strip_chars('",').alias(key)
