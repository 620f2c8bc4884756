"""Pickles of public results, stored with the values that they had.

A pickle names the module and the fields of every object inside it, so moving or changing an
internal class can break it. `save` runs with the release, and `load` with today's version.
"""

import json
import pickle
import tarfile
import warnings
from io import BytesIO

import polars as pl

from foundation_lab import analytics, lab, reporting
from tests.released import members

VALUES = "values.json"


def results():
    """Return a result of each kind by name: those of `members`, and ones with other contents."""
    found = members.results()
    run, sweep = found["run"], found["sweep"]
    log = run.requests.select("time", "duration", "outcome")
    series = pl.DataFrame({"time": range(60), "a": [1.0, 2.0] * 15 + [8.0, 9.0] * 15})
    series = series.with_columns(b=pl.col("a").shift(1, fill_value=1))
    with warnings.catch_warnings(action="ignore"):
        for analysis in (lab.percentiles, lab.trends, lab.correlations, lab.anomalies):
            for name, data in {"sweep": sweep, "log": log, "series": series}.items():
                found[f"lab {analysis.__name__} of a {name}"] = analysis(data)
        for name in ("percentiles", "trends", "correlations", "anomalies", "change_points"):
            found[f"analytics {name}"] = getattr(analytics, name)(run)
        votes = lab.run("agents_vote", until=20)
        lags = analytics.lag_correlation(series, "a", "b", window=1, max_lag=3)
        return found | {
            "summary": reporting.summarise(run),
            "run of agents": votes,
            "summary of agents": reporting.summarise(votes),
            "gate": lab.gate(members.shop, at_most={"p99": 9}, until=25, seeds=2, workers=0),
            "lab histogram": lab.histogram(run),
            "lab percentiles over time": lab.percentiles(run, window=10),
            "what_changed of a sweep": analytics.what_changed(sweep),
            "what_changed of logs": analytics.what_changed(log.head(60), log.tail(-60)),
            "resource_usage": analytics.resource_usage(run),
            "best_lag": analytics.best_lag(lags),
            "quantile_difference": analytics.quantile_difference(log, log, "duration", q=0.5),
            "confidence_interval": analytics.confidence_interval([1, 2, 4]),
            "littles_law": analytics.littles_law(pl.DataFrame({"start": [0, 1], "end": [2, 3]})),
        }


def save(found, path):
    """Write an archive with a pickle of each result, and their `values`."""
    # Pickle after reading the values, so that cached properties are included as they are for users.
    files = {VALUES: json.dumps({name: values(each) for name, each in found.items()}).encode()}
    files |= {f"{name}.pickle": pickle.dumps(each) for name, each in found.items()}
    with tarfile.open(path, "w:xz") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, BytesIO(content))


def load(path):
    """Return the pickle and the released values of each result in an archive, by name."""
    with tarfile.open(path) as archive:
        files = {entry.name: archive.extractfile(entry).read() for entry in archive}
    released = json.loads(files[VALUES])
    return {name: (files[f"{name}.pickle"], each) for name, each in released.items()}


def values(result):
    """Return the public attributes that can be read, with the numbers among and inside them."""
    if isinstance(result, pl.DataFrame):
        return numbers("", result)
    found = {}
    with warnings.catch_warnings(action="ignore"):
        for path, value, _ in members.reachable("", result, members.public_names(result), 0):
            found |= numbers(path, value)
    return found


def numbers(path, value):
    """Return a number, or a dataframe's height and column sums. Other values become ``None``."""
    if not isinstance(value, pl.DataFrame):
        return {path: value if isinstance(value, int | float) else None}
    return {path: value.height} | {
        f"{path}[{column.name}]": column.sum() if column.dtype.is_numeric() else None
        for column in value
    }
