"""Reduces results to flat dicts of JSON values, without the text that is meant for people.

Each column, trace and sheet has a key of its own. A later version may therefore append one, and a
difference names exactly what changed.
"""

import base64
import math
import re
import warnings
from contextlib import suppress
from datetime import datetime
from numbers import Real

import numpy as np
import plotly.graph_objects as go
import polars as pl

from tests.reporting.pages import sheets

VERDICTS = ("outcome", "digest")
"""The members of a result that are stored beside its frame and its number of cautions."""

EPOCH = datetime.fromisoformat("2026-03-02")
"""Plotted dates are counted from the day of the corpus, so that the tolerance hides no shift."""


def asked(name, question):
    """Call a function, and return the values of its result and the classes of its warnings."""
    with warnings.catch_warnings(record=True, action="always") as caught:
        values = question()
    # A resource warning comes from whatever garbage happens to be collected during the call.
    classes = {each.category.__name__ for each in caught} - {"ResourceWarning"}
    return within(name, values | {"warnings": sorted(classes)})


def within(name, values):
    return {f"{name}/{key}": value for key, value in values.items()}


def of_result(result):
    """Return the frame, the verdicts, the number of cautions and the plot of a result."""
    members = {name: getattr(result, name) for name in VERDICTS if hasattr(result, name)}
    return (
        members
        | {"cautions": len(result.cautions)}
        | within("frame", of_frame(result.frame))
        | within("plot", of_figure(result.plot()))
    )


def of_frame(frame: pl.DataFrame):
    """Return the names and types of the columns, and all their values in row order."""
    types = [f"{name}: {dtype.base_type().__name__}" for name, dtype in frame.schema.items()]
    return {"columns": types} | {f"[{each.name}]": plain(each.to_list()) for each in frame}


def of_figure(figure: go.Figure):
    """Return the traces and the axes of a plot."""
    found = {}
    for place, trace in enumerate(figure.to_dict()["data"]):
        kind = [trace.get(key) for key in ("type", "mode", "xaxis", "yaxis")]
        found[f"trace {place}"] = kind + [checksums(trace[key]) for key in "xyz" if key in trace]
    for name, axis in figure.layout.to_plotly_json().items():
        if re.fullmatch(r"[xy]axis\d*", name):
            found[name] = plain([axis.get(key) for key in ("type", "range", "anchor", "matches")])
    return found


def checksums(array):
    """Return the length of an array. Numbers also get sums that depend on each value's place."""
    if isinstance(array, dict):  # plotly encodes numeric arrays
        array = np.frombuffer(base64.b64decode(array["bdata"]), array["dtype"])
    values = np.asarray(array, dtype=object).ravel()
    with suppress(TypeError, ValueError):
        values = [(datetime.fromisoformat(str(each)) - EPOCH).total_seconds() for each in values]
    if not all(isinstance(each, Real | None) for each in values):  # labels are wording
        return [len(values)]
    numbers = np.array(values, dtype=float)
    places = np.flatnonzero(np.isfinite(numbers))
    return plain([len(values), len(places), numbers[places].sum(), numbers[places] @ (places + 1)])


def of_workbook(path):
    """Return the names of the sheets, and the header and the number of rows of each."""
    book = sheets(path)
    found = {"sheets": list(book)}
    for name, (header, *rows) in book.items():
        if name != "answer":  # this sheet has sentences instead of a table
            found |= within(name, {"header": plain(header), "rows": len(rows)})
    return found


def plain(value):
    """Convert a value to JSON, with floats shortened to well within the tolerance."""
    if isinstance(value, list | tuple):
        return [plain(each) for each in value]
    if isinstance(value, dict):
        return [[key, plain(each)] for key, each in value.items()]
    if isinstance(value, float):
        return float(f"{value:.9g}") if math.isfinite(value) else str(value)
    return value if isinstance(value, int | str | None) else str(value)
