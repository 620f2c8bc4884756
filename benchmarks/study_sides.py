"""One study, done with this package and by hand in SimPy, pandas and plotly; see `whole_study.py`.

Requests pass an API and a database, which is three times slower for a tenth of the run. With
several clients, a third of its calls also fail in that time. Each side imports what it needs inside
its function, so that the first study in a process pays for that.
"""

from __future__ import annotations

import random
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Generator

    import pandas as pd

    from foundation_lab import Simulation

RATE = 50
API_TIME, DB_TIME = 0.01, 0.024
FAULT = 0.4, 0.5
"""When the fault starts and ends, as fractions of the run."""

MOST_RERUN = 50_000
"""A report reruns the model without its fault up to this many requests, and so does the script."""


def shop(
    seed: int, seconds: float, clients: int, servers: int = 4, *, has_errors: bool = False
) -> Simulation:
    """Return the model."""
    import foundation_lab as fl  # noqa: PLC0415

    sim = fl.Simulation(seed=seed, name="shop")
    api = fl.Backend(sim, "api", concurrency=2, service_time=fl.exponential(API_TIME))
    db = fl.Backend(sim, "db", concurrency=servers, service_time=fl.exponential(DB_TIME))

    def request() -> Generator[Any, Any, None]:
        yield from api.request()
        yield from db.request()

    for number in range(clients):
        fl.Workload(sim, f"web{number}", fl.poisson(RATE / clients), request)
    start, end = (share * seconds for share in FAULT)
    window = fl.Window(start=start, duration=end - start)
    fl.inject(sim, db, fl.SlowDown(factor=3), when=window)
    if has_errors:
        fl.inject(sim, db, fl.ErrorRate(rate=1 / 3), when=window)
    return sim


def ours(seed: int, seconds: float, clients: int, folder: str) -> None:
    """Simulate, display, plot, replay with more servers, compare and report."""
    from foundation_lab import lab  # noqa: PLC0415

    sizes = {"seconds": seconds, "clients": clients, "has_errors": clients > 1}
    run = lab.run(shop, seed=seed, overrides=sizes, until=seconds, progress=False)
    run._repr_html_()
    lab.percentiles(run)._repr_html_()
    lab.plot(run).to_json()
    change = lab.compare(run, lab.replay(run, overrides={"servers": 8}))
    change._repr_html_()
    lab.report(run, Path(folder, f"{seed}.html"), sections=[change])


def by_hand(seed: int, seconds: float, clients: int, folder: str) -> None:
    """Do the same with five tables and three charts, but without any significance test."""
    import pandas as pd  # noqa: PLC0415
    import plotly.express as px  # noqa: PLC0415

    def in_windows(rows: pd.DataFrame) -> pd.DataFrame:
        width = seconds / 60
        return rows.assign(time=rows.start // width * width)

    requests, calls = _simulate(seed, seconds, clients, servers=4)
    before = _table(requests, "client")
    tables = [
        requests.groupby("client").latency.describe(),
        calls.groupby("service")[["wait", "latency"]].describe(),
        before,
    ]

    series = _table(in_windows(requests), "time").reset_index().melt("time", var_name="metric")
    series["panel"] = series.metric.where(series.metric.isin(["count", "errors"]), "latency")
    timeline = px.line(series, x="time", y="value", color="metric", facet_row="panel")
    timeline.update_yaxes(matches=None).add_vrect(*(share * seconds for share in FAULT))
    timeline.to_json()

    after = _table(_simulate(seed, seconds, clients, servers=8)[0], "client")
    tables.append(pd.concat({"before": before, "after": after, "change": after - before}))

    if seconds * RATE <= MOST_RERUN:
        healthy = _simulate(seed, seconds, clients, servers=4, has_fault=False)[0]
    else:
        healthy = requests[requests.start < FAULT[0] * seconds]
    tables.append(before - _table(healthy, "client"))
    waits = in_windows(calls).groupby(["service", "time"]).wait.mean().reset_index()
    figures = [
        timeline,
        px.line(waits, x="time", y="wait", color="service"),
        px.histogram(requests, x="latency", color="client"),
    ]
    parts = [table.to_html() for table in tables]
    parts += [one.to_html(full_html=False, include_plotlyjs=one is timeline) for one in figures]
    Path(folder, f"{seed}.html").write_text("\n".join(parts), encoding="utf-8")


def _table(requests: pd.DataFrame, by: str) -> pd.DataFrame:
    successes, groups = requests[requests.ok].groupby(by), requests.groupby(by)
    percentiles = successes.latency.quantile([0.5, 0.95, 0.99]).unstack().rename(columns=str)  # noqa: PD010
    return percentiles.assign(count=groups.size(), errors=1 - groups.ok.mean())


def _simulate(
    seed: int, seconds: float, clients: int, *, servers: int, has_fault: bool = True
) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Return the requests and the calls of the model in plain SimPy."""
    import pandas as pd  # noqa: PLC0415
    import simpy  # noqa: PLC0415

    env, requests, calls = simpy.Environment(), [], []
    stations = {"api": simpy.Resource(env, 2), "db": simpy.Resource(env, servers)}
    dice = {name: random.Random(f"{seed}{name}") for name in ("web", "errors", *stations)}  # noqa: S311

    def call(name: str, mean: float) -> Generator[Any, Any, bool]:
        start = env.now
        with stations[name].request() as turn:
            yield turn
            wait = env.now - start
            is_struck = has_fault and name == "db" and FAULT[0] <= env.now / seconds < FAULT[1]
            yield env.timeout(dice[name].expovariate(1 / mean) * (3 if is_struck else 1))
        calls.append((name, start, wait, env.now - start))
        return not (is_struck and clients > 1 and dice["errors"].random() < 1 / 3)

    def request(client: str) -> Generator[Any, Any, None]:
        start = env.now
        yield from call("api", API_TIME)
        is_ok = yield from call("db", DB_TIME)
        requests.append((client, start, env.now - start, is_ok))

    def arrivals(client: str) -> Generator[Any, Any, None]:
        while True:
            yield env.timeout(dice["web"].expovariate(RATE / clients))
            env.process(request(client))

    for number in range(clients):
        env.process(arrivals(f"web{number}"))
    env.run(seconds)
    return (
        pd.DataFrame(requests, columns=["client", "start", "latency", "ok"]),
        pd.DataFrame(calls, columns=["service", "start", "wait", "latency"]),
    )
