"""The tables of Phoenix, which have a column for OpenInference's kind of span."""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.tables.numbers import read_optional
from foundation_lab.tables.objects import read_mapping
from foundation_lab.tables.table import Table

_KINDS: Final = (
    "AGENT", "CHAIN", "EMBEDDING", "EVALUATOR", "GUARDRAIL", "LLM", "PROMPT", "RERANKER",
    "RETRIEVER", "TOOL", "UNKNOWN",
)  # fmt: skip
_KIND: Final = "openinference.span.kind"
_TOKENS: Final = ".token_count."
_METADATA: Final = "attributes.metadata"
_OF_LANGGRAPH: Final = ("langgraph_node", "langgraph_checkpoint_ns")


def has_own_kinds(rows: pl.DataFrame) -> bool:
    """Return whether some spans have a `kind` of OpenInference."""
    return rows["kind"].unique().str.to_uppercase().is_in(_KINDS).any()


def with_usual_columns(
    table: Table, rows: pl.DataFrame, further: pl.DataFrame
) -> tuple[pl.DataFrame, pl.DataFrame]:
    """Return spans and their further columns, which get the kinds, nodes and counts of tokens."""
    further = further.rename(_as_exported)
    kind = rows["kind"].str.to_uppercase()
    is_of_openinference = kind.is_in(_KINDS)
    columns = [_counts(table, each) if _TOKENS in each.name else each for each in further]
    if _METADATA in further:
        columns += _nodes(further[_METADATA])
    if not any(heading.endswith(_KIND) for heading in further.columns):
        columns.append(kind.set(~is_of_openinference, None).alias(_KIND))
    spans = rows.with_columns(rows["kind"].set(is_of_openinference, "internal"))
    return spans, pl.DataFrame(columns)


def _as_exported(heading: str) -> str:
    """Return the heading of an attribute in lower case, if a spreadsheet has capitalised it."""
    is_changed = heading.startswith(("Attributes.", "ATTRIBUTES."))
    return heading.lower().replace(" ", "_") if is_changed else heading


def _counts(table: Table, column: pl.Series) -> pl.Series:
    return read_optional(table, column, are_counts=True) if column.dtype == pl.String else column


def _nodes(metadata: pl.Series) -> list[pl.Series]:
    """Return LangGraph's names from the objects in a column."""
    objects = [read_mapping(each) for each in metadata.to_list()]
    return [
        pl.Series(f"metadata.{key}", [each.get(key) for each in objects], pl.String, strict=False)
        for key in _OF_LANGGRAPH
    ]
