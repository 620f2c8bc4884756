"""Reads the tables of a run."""

from foundation_lab.analytics.summaries.catalogue import COMPONENT_TABLES, MAIN_TABLES, table_named


def names_of(run):
    """Return the names of the tables that have rows."""
    return [name for name in (*MAIN_TABLES, *COMPONENT_TABLES) if table_named(run, name)]


def rows_of(run, name):
    return tuple(zip(*(column.values for column in table_named(run, name).columns), strict=True))


def columns_of(run, name):
    return {column.name: list(column.values) for column in table_named(run, name).columns}
