"""Ten jobs, of which three are marked, in each form that can carry a mark."""

import re

import polars as pl

from foundation_lab import formats, lab, telemetry


def rows_of(usual, other):
    return [{"duration": 0.5} | (other if n in (2, 5, 8) else usual) for n in range(10)]


def events(rows):
    with lab.record() as runs:
        for row in rows:
            telemetry.emit("job", **row)
    return runs[0]


def spans(rows):
    with lab.record() as runs:
        for row in rows:
            with telemetry.span("job") as span:
                span.set(**{name: row[name] for name in row if name != "duration"})
    return runs[0]


def frame(rows):
    return (
        pl.DataFrame(rows)
        .rename({"duration": "latency_s"})
        .with_columns(time=pl.int_range(pl.len()) + 1)
    )


def imported(rows):
    return formats.read_calls(frame(rows))


def rate(run, **options):
    return lab.percentiles(run, **options).frame["error_rate"][0]


def lines_in(texts):
    return re.findall(r"`(run\.with_failures.*?)`", " ".join(texts))


def pasted(run, cautions=None):
    (line,) = lines_in(lab.percentiles(run).cautions if cautions is None else cautions)
    return eval(line, {"run": run, "pl": pl})
