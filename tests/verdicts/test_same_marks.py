"""On random systems, `compare`, `impact` and the table of a sweep mark the same changes.

``RANDOM_SYSTEMS=0:1000`` tries a quarter as many systems.
"""

from random import Random

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import lab
from tests.verdicts.numbers import NUMBERS

UNTIL = 30
LUCKY_BASELINE = 27
"""In this system, only 1 of the first 20 requests fails without the fault."""

CLIENTS = ("web", "app")
COLUMNS = ("error_rate", "p50", "mean", "p99")


def shop(seed, *, kind, growth, number, is_faulty=True):
    """Return two clients, of which a lasting fault makes `web` slower or fail more by `growth`."""
    draw, sim = Random(number), fl.Simulation(seed)
    usual_errors = 0.15 if kind == "errors" else 0
    for client in CLIENTS:
        time = fl.lognormal(draw.uniform(0.01, 0.1), draw.uniform(0.1, 0.5))
        db = fl.Backend(
            sim, f"{client}_db", concurrency=100, service_time=time, error_rate=usual_errors
        )
        fl.Workload(sim, client, fl.poisson(40 if client == "web" else 5), db.request)
        if is_faulty and client == "web":
            fault = fl.SlowDown(factor=1 + growth)
            if kind == "errors":
                fault = fl.ErrorRate(rate=usual_errors * growth / (1 - usual_errors))
            fl.inject(sim, db, fault, when=fl.Window(start=0, duration=UNTIL))
    return sim


def figure(run, kind):
    """Return the mean latency or the error rate of `web`, from its requests."""
    requests = run.requests.filter(client="web")
    return (
        requests["duration"].mean() if kind == "latency" else (requests["outcome"] != "ok").mean()
    )


def marked_streams(frame):
    marked = frame.filter("significant", pl.col("metric").is_in(COLUMNS))
    return {name.split(",")[0] for name in marked["stream"]}


@pytest.mark.grid
@pytest.mark.parametrize(
    "number", sorted({*range(NUMBERS.start // 4, NUMBERS.stop // 4), LUCKY_BASELINE})
)
def test_one_threshold_gives_every_verb_the_same_marks(number):
    draw = Random(f"marks {number}")
    kind, counts = ("latency", "errors")[number % 4 // 2], number % 2 == 0
    if kind == "latency":  # on both sides of the usual threshold
        growth = draw.choice([draw.uniform(0.08, 0.15), draw.uniform(0.5, 2)])
        least = growth / 2 if counts else growth * 1.5
    else:
        growth = draw.uniform(1.5, 2)
        least = growth / 3 if counts else growth * 3
    option = {"min_change": f"{100 * least:.3f}%"}
    system = {"kind": kind, "growth": growth, "number": number}
    results = lab.sweep(
        shop,
        {"is_faulty": [False, True]},
        overrides=system,
        seeds=range(number, number + 5),
        until=UNTIL,
        workers=0,
        progress=False,
    )
    healthy, faulty = (results.recording({"seed": number, "is_faulty": on}) for on in (False, True))
    assert (figure(faulty, kind) > (1 + least) * figure(healthy, kind)) == counts

    runs, seeds = lab.compare(healthy, faulty, **option), lab.compare(results, **option)
    harms = lab.impact(faulty, **option).table.filter(pl.col("outcome") != "no harm")
    names = [f"{client}.{column}" for client in CLIENTS for column in COLUMNS]
    table = results.summary(names, **option).filter("significant")["metric"]
    streams = {
        "compare": marked_streams(runs.frame),
        "impact": set(harms["stream"]),
        "sweeps": marked_streams(seeds.frame),
        "table": {name.split(".")[0] for name in table},
    }
    assert streams == {verb: {"web"} if counts else set() for verb in streams}
    assert bool(runs.regressions) == bool(seeds.regressions) == counts
    cells = seeds.frame.filter("significant", pl.col("metric").is_in(COLUMNS))
    assert set(table) == set(cells["stream"] + "." + cells["metric"])
