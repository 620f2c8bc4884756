"""How often the analyses make false claims, and how often they find an effect that is there.

``python benchmarks/calibration.py [--trials 50] [--seed 1] [--kinds a,b] [--checks a,b]``

Each check gives runs of `queue_output.py` to an analysis, with its default arguments, and yields
claims of three sorts:

* A *promise* is an interval, or the answer "nothing is there". It is wrong or right, and has a
  caution or none. That an interval rests on one run is said of nearly all, and does not count.
* A *detection* is the search for a planted effect, which is found or missed.
* A *healthy* run has no effect, and should rarely be undecided.
"""

import argparse
import sys
import time
import warnings
import zlib
from collections.abc import Callable, Iterator
from typing import NamedTuple

import numpy as np
import polars as pl
from queue_output import KINDS, QUANTILES, SERVICE, Kind, run, truth

from foundation_lab import analytics, lab

SEEDS = 10

_ONE_RUN = "Single run"
_LEVEL = 0.05


class Claim(NamedTuple):
    """One answer of an analysis. It is bad if it is wrong, a miss, or undecided, by its sort."""

    name: str
    sort: str
    is_bad: bool
    has_caution: bool = False


Claims = Iterator[Claim]


class Trial(NamedTuple):
    """A kind of queue with a random generator, which makes new runs of it."""

    kind: Kind
    chance: np.random.Generator
    requests: int

    def run(self, effect: str | None = None) -> pl.DataFrame:
        return run(self.kind, self.chance, self.requests, effect)

    def replays(self, *effects: str | None) -> list[pl.DataFrame]:
        """Return runs that share their random numbers."""
        seed = self.chance.integers(2**32)
        return [
            run(self.kind, np.random.default_rng(seed), self.requests, name) for name in effects
        ]

    def sweep(self) -> object:
        """Return the results of a model whose runs are of this kind."""
        runs = [self.run()["time", "duration"].to_dict(as_series=False) for _ in range(SEEDS)]
        return lab.sweep(lambda seed: runs[seed], seeds=range(SEEDS), workers=0)


def promise(name: str, result: object, *, is_wrong: object) -> Claim:
    cautions = analytics.conclusion(result).cautions
    has_caution = any(not caution.startswith(_ONE_RUN) for caution in cautions)
    return Claim(name, "promise", bool(is_wrong), has_caution)


def interval(
    name: str, result: object, low: float | None, high: float | None, true: float
) -> Claim:
    is_given = low is not None and high is not None
    return promise(name, result, is_wrong=is_given and not low <= true <= high)


def detection(name: str, result: object, *, is_found: object) -> Claim:
    is_undecided = analytics.conclusion(result).outcome == "undecided"
    return Claim(name, "detection", not is_found, is_undecided)


def healthy(name: str, result: object) -> Claim:
    return Claim(name, "healthy", analytics.conclusion(result).outcome == "undecided")


# -- The checks ------------------------------------------------------------------------------------


def percentiles(trial: Trial) -> Claims:
    if trial.kind.is_level:
        found = analytics.percentiles(trial.run(), confidence=0.95)
        yield from _intervals_of_percentiles("one run", found, trial.kind)


def steady_state(trial: Trial) -> Claims:
    found = analytics.steady_state(trial.run())
    low, high, is_too_short = found["low", "high", "is_too_short"].row(0)
    if trial.kind.course == "overload":
        yield Claim("steady_state: an overload is flagged", "detection", not is_too_short)
    else:
        is_wrong = not low <= truth(trial.kind)["mean"] <= high
        yield Claim("steady_state: interval of the mean", "promise", is_wrong, is_too_short)


def trend(trial: Trial) -> Claims:
    if trial.kind.course == "warm-up":
        return
    found = analytics.trend(trial.run())
    if trial.kind.course == "overload":
        slope = truth(trial.kind)["slope"]
        yield interval("trend: slope of an overload", found, found.low, found.high, slope)
        yield detection("trend: an overload", found, is_found=found.direction == "increasing")
        return
    yield promise("trend: there is none", found, is_wrong=found.direction != "none")
    yield healthy("trend", found)
    found = analytics.trend(trial.run("ramp"))
    yield detection("trend: a ramp of 40 %", found, is_found=found.direction == "increasing")


def compare_samples(trial: Trial) -> Claims:
    first = trial.run()
    found = analytics.compare_samples(first, trial.run())
    for name, differs in found["statistic", "is_significant"].rows():
        yield promise(f"compare_samples: equal {name}", found, is_wrong=differs)
    yield healthy("compare_samples", found)
    found = analytics.compare_samples(first, trial.run("slower"))
    yield detection("compare_samples: 20 % slower", found, is_found=found["low"][0] > 0)
    found = analytics.compare_samples(*trial.replays(None, "slightly slower"))
    yield detection("compare_samples: a replay, 5 % slower", found, is_found=found["low"][0] > 0)
    if trial.kind.course == "steady" and trial.kind.load is not None:
        # The mean of M/M/1 is the service time over 1 - load, and its percentiles are multiples.
        mean = truth(trial.kind)["mean"]
        rise = 1.05 * SERVICE / (1 - 1.05 * trial.kind.load) - mean
        for row, factor in enumerate([1, np.log(2), np.log(10)]):
            name, low, high = found["statistic", "low", "high"].row(row)
            yield interval(f"compare_samples: {name} of a replay", found, low, high, factor * rise)


def what_changed(trial: Trial) -> Claims:
    first = trial.run()
    found = analytics.what_changed(first, trial.run())
    yield Claim("what_changed: nothing", "promise", bool(len(found.findings)))
    found = analytics.what_changed(first, trial.run("slower"))
    yield Claim("what_changed: 20 % slower", "detection", not len(found.regressions))


def correlations(trial: Trial) -> Claims:
    if trial.kind.course != "steady":
        return
    found = analytics.correlations(_two_services(trial.run(), trial.run()), by="service")
    yield promise(
        "correlations: there is none", found, is_wrong=(found["p_value"][0] or 0) < _LEVEL
    )
    yield healthy("correlations", found)
    for effect, name in ((None, "a caller"), ("incident", "a caller in an incident")):
        callee = trial.run(effect)
        own_work = trial.chance.exponential(SERVICE, len(callee))
        caller = callee.with_columns(pl.col("duration") + own_work)
        found = analytics.correlations(_two_services(callee, caller), by="service")
        yield detection(f"correlations: {name}", found, is_found=found["p_value"][0] < _LEVEL)


def anomalies(trial: Trial) -> Claims:
    if trial.kind.course != "steady":
        return
    if not trial.kind.has_episodes:
        found = analytics.anomalies(trial.run())
        yield promise("anomalies: there is none", found, is_wrong=len(found))
        yield healthy("anomalies", found)
    rows = trial.run("incident")
    begin, end = rows["start"].quantile(0.4), rows["start"].quantile(0.5)
    found = analytics.anomalies(rows)
    overlapping = found.filter(pl.col("time") < end, pl.col("end") > begin)
    yield detection("anomalies: an incident", found, is_found=len(overlapping))


def change_points(trial: Trial) -> Claims:
    yield from _change_points("change_points", trial, lambda rows: rows)


def change_points_of_windows(trial: Trial) -> Claims:
    def means_of_windows(rows: pl.DataFrame) -> pl.DataFrame:
        length = rows["start"].max() / 100
        windows = rows.group_by(time=pl.col("start") // length * length)
        return windows.agg(pl.mean("duration")).sort("time")

    yield from _change_points("change_points of windows", trial, means_of_windows)


def percentiles_of_seeds(trial: Trial) -> Claims:
    if trial.kind.is_level:
        found = analytics.percentiles(trial.sweep())
        yield from _intervals_of_percentiles("ten seeds", found, trial.kind)


def trend_of_seeds(trial: Trial) -> Claims:
    if trial.kind.course != "warm-up":
        found = analytics.trend(trial.sweep())
        low, high = found["low", "high"].row(0)
        yield interval("trend: slope of ten seeds", found, low, high, truth(trial.kind)["slope"])


def _intervals_of_percentiles(basis: str, found: pl.DataFrame, kind: Kind) -> Claims:
    for name in QUANTILES:
        low, high = found[f"{name}_low", f"{name}_high"].row(0)
        yield interval(f"percentiles: {name} of {basis}", found, low, high, truth(kind)[name])


def _two_services(first: pl.DataFrame, second: pl.DataFrame) -> pl.DataFrame:
    """Return two runs as the calls of two services, for as long as both have some."""
    calls = [
        rows.select("duration", time="start", service=pl.lit(name))
        for name, rows in {"a": first, "b": second}.items()
    ]
    return pl.concat(calls).filter(pl.col("time") <= min(rows["time"].max() for rows in calls))


def _change_points(
    name: str, trial: Trial, prepared: Callable[[pl.DataFrame], pl.DataFrame]
) -> Claims:
    if trial.kind.course != "steady":
        return
    if not trial.kind.has_episodes:
        found = analytics.change_points(prepared(trial.run()))
        yield promise(f"{name}: there is none", found, is_wrong=len(found))
        yield healthy(name, found)
    rows = trial.run("step")
    step, span = rows["start"].quantile(0.5), rows["start"].max()
    found = analytics.change_points(prepared(rows))
    near = found.filter((pl.col("time") - step).abs() < span / 10)
    yield detection(f"{name}: a step of 50 %", found, is_found=len(near))
    if len(near):
        slack = span / 400
        holds = ((near["low"] <= step + slack) & (near["high"] >= step - slack)).any()
        yield promise(f"{name}: time of a step", found, is_wrong=not holds)


CHECKS = {
    percentiles: 1,
    steady_state: 1,
    trend: 1,
    compare_samples: 1,
    what_changed: 2,
    correlations: 2,
    anomalies: 2,
    change_points: 5,
    change_points_of_windows: 2,
    percentiles_of_seeds: 2,
    trend_of_seeds: 5,
}
"""Each check, with the number by which its trials are divided because they take longer."""


# -- The tally -------------------------------------------------------------------------------------


def claims_of(
    check: Callable[[Trial], Claims],
    kinds: list[str],
    trials: int,
    *,
    requests: int = 4_000,
    seed: int = 1,
) -> pl.DataFrame:
    """Return a row for each claim that a check makes in so many runs of each named kind."""
    rows = []
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", UserWarning)  # the results have the cautions, too
        for name in kinds:
            for number in range(trials):
                chance = np.random.default_rng([seed, zlib.crc32(name.encode()), number])
                rows += [(name, *claim) for claim in check(Trial(KINDS[name], chance, requests))]
    schema = {"kind": str, "name": str, "sort": str, "is_bad": bool, "has_caution": bool}
    return pl.DataFrame(rows, schema, orient="row")


def tally(claims: pl.DataFrame, *keys: str) -> pl.DataFrame:
    """Return the shares of the bad claims, of the bad ones without a caution, and of cautions."""
    is_bad, has_caution = pl.col("is_bad"), pl.col("has_caution")
    return claims.group_by("name", "sort", *keys, maintain_order=True).agg(
        runs=pl.len(),
        bad=is_bad.mean(),
        silent=(is_bad & ~has_caution).mean(),
        cautioned=has_caution.mean(),
    )


def line_of(row: dict) -> str:
    """Return a row of `tally` in words."""
    figures = {
        "promise": f"wrong {row['bad']:.1%}, without a caution {row['silent']:.1%}, "
        f"cautioned {row['cautioned']:.0%}",
        "detection": f"found {1 - row['bad']:.1%}, undecided {row['cautioned']:.0%}",
        "healthy": f"undecided {row['bad']:.1%}",
    }
    return f"{figures[row['sort']]} of {row['runs']:,} runs"


def main() -> None:
    checks = {check.__name__: check for check in CHECKS}
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--trials", type=int, default=50, help="runs of each kind")
    parser.add_argument("--requests", type=int, default=4_000, help="in each run")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--kinds", default=",".join(KINDS))
    parser.add_argument("--checks", default=",".join(checks))
    parser.add_argument("--by-kind", action="store_true", help="also print each kind")
    given = parser.parse_args()
    for name in given.checks.split(","):
        began, check = time.process_time(), checks[name]
        trials = max(given.trials // CHECKS[check], 1)
        kinds = given.kinds.split(",")
        claims = claims_of(check, kinds, trials, requests=given.requests, seed=given.seed)
        for row in tally(claims).iter_rows(named=True):
            print(f"{row['name']}: {line_of(row)}")
            own = tally(claims.filter(name=row["name"]), "kind")
            for of_kind in own.iter_rows(named=True) if given.by_kind else ():
                print(f"    {of_kind['kind']}: {line_of(of_kind)}")
        print(f"({name} took {time.process_time() - began:.0f} s)", file=sys.stderr, flush=True)


if __name__ == "__main__":
    main()
