"""One set of requests, and helpers to load it as users do and to follow a message's advice."""

import io
import re
from datetime import datetime, timedelta

import numpy as np
import pandas as pd
import polars as pl
import pytest

from foundation_lab import lab

both = pytest.mark.parametrize("library", [pd, pl], ids=["pandas", "polars"])

COUNT = 60
MS = np.array([20 + row * 37 % 101 for row in range(COUNT)])
FAILED = np.arange(COUNT) % 10 == 3
STATUS = np.where(FAILED, 503, 200)
SECONDS = np.arange(COUNT) * 2
UNIX = 1_772_701_200 + SECONDS
DATES = [datetime.fromisoformat("2026-03-05 09:00") + timedelta(seconds=int(s)) for s in SECONDS]
EXPECTED = pytest.approx((COUNT, 0.1, 54 / 118, np.median(MS[~FAILED]) / 1000), rel=2e-3)


def loaded(library, columns, below="", **options):
    text = pd.DataFrame(columns).to_csv(index=False, lineterminator="\n", **options)
    inference = {"infer_schema_length": None} if library is pl else {}
    return library.read_csv(io.BytesIO((text + below).encode()), **inference)


def summary(result):
    (row,) = result.frame.select("count", "error_rate", "throughput", "p50").rows()
    return row


def pasted(message, **variables):
    """Run the last code in a message, and return its value or else the changed variable."""
    source, scope = re.findall("`([^`]+)`", message)[-1], {"lab": lab, "pl": pl, **variables}
    if source.startswith("lab."):
        return eval(source, scope)
    exec(source, scope)
    return scope[next(iter(variables))]


def followed(log, **arguments):
    try:
        message = lab.percentiles(log, **arguments).cautions[0]
    except ValueError as error:
        message = str(error)
    return pasted(message, log=log)
