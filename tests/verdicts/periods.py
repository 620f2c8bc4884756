"""Compares a displayed table of periods with `Recording.periods`."""

import polars as pl

from tests.verdicts.sentences.figures import Figure

FORMATS = {
    "count": "count",
    "error rate": "share",
    "throughput": "number",
    "p50": "duration",
    "p99": "duration",
}
"""The kind of `Figure` in each column."""


def metrics_of_periods(recording):
    """Return the columns of `FORMATS` for each period."""
    error_rate = (pl.col("failed") / pl.col("count")).fill_nan(None)
    metrics = "count", error_rate, "throughput", "p50", "p99"
    return recording.periods.select(*metrics).rows()


def metrics_in(table):
    """Return the columns of `FORMATS`, given the rows of a table with its headings."""
    headings, *rows = table
    headings = [heading.partition(" (")[0] for heading in headings]
    return [[row[headings.index(name)] for name in FORMATS] for row in rows]


def assert_shows(table, numbers):
    """Assert that the metrics in a table of text are the rounded numbers."""
    for texts, row in zip(metrics_in(table), numbers, strict=True):
        for kind, text, number in zip(FORMATS.values(), texts, row, strict=True):
            if number is None:  # it is undefined, or has bounds
                assert text in {"—", "unknown"} or "–" in text or text.startswith("at least"), text
            else:
                assert Figure(kind, text.removesuffix("/s")).fits(number)
