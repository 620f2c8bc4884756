"""Draw the figures for the failure modes in docs/gallery.md: `make gallery`.

The figures in `plots/` come from the code blocks on that page: `make outputs PAGES=gallery`.
"""

import sys
from pathlib import Path

import polars as pl

from foundation_lab import lab
from foundation_lab.charts.plotly.figure import Figure
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting import charts
from foundation_lab.reporting.over_time.requests import comparison
from foundation_lab.scenario.load import load_scenario

HERE = Path(__file__).parent
SCENARIOS = HERE.parents[1] / "scenarios"

CURVES = {
    "slow_payments": (
        "visitors",
        2,
        pl.col("duration").quantile(0.99).alias("p99 of visitors (s)"),
    ),
    "retries_in_every_tier": ("db", 1, pl.len().alias("requests to db per second")),
    "fan_out": ("users", 20, (pl.col("duration") > 1).mean().alias("share of requests above 1 s")),
}
"""Scenarios that plot one metric over time: the service, the window in seconds and the metric."""


def main(names: list[str]) -> None:
    """Draw the named figures; by default, every scenario that has variants."""
    for path in sorted(SCENARIOS.glob("*.yaml")):
        if load_scenario(path).variants and (not names or path.stem in names):
            (HERE / f"{path.stem}.svg").write_text(figure(path).svg(), encoding="utf-8")
            print(path.stem)


def figure(path: Path) -> Figure:
    """Return the figure that best illustrates a scenario."""
    runs: dict[str, Recording] = {"baseline": lab.run(path)}
    if path.stem == "breaker_flapping":
        return charts.breakers(runs["baseline"])
    runs |= {name: lab.run(path, variant=name) for name in load_scenario(path).variants}
    if path.stem == "scale_from_zero":
        done = pl.concat(
            run.frame("queue.acknowledged").select(
                "time", pl.col("time").cum_count().alias("jobs done"), run=pl.lit(name)
            )
            for name, run in runs.items()
        )
        return charts.plot(done)
    if path.stem in CURVES:
        service, width, measure = CURVES[path.stem]
        curves = pl.concat(
            run.calls.filter(service=service)
            .group_by(pl.col("time") // width * width, run=pl.lit(name), maintain_order=True)
            .agg(measure)
            for name, run in runs.items()
        )
        return charts.plot(curves)
    return charts.as_figure(comparison)(runs, title=path.stem.replace("_", " "))


if __name__ == "__main__":
    main(sys.argv[1:])
