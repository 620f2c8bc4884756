"""How often the `lab` analyses make false claims, and how often they find a real effect.

``python benchmarks/calibration.py [--trials 50] [--seed 1] [--kinds a,b] [--checks a,b]``

Each check gives runs of `queue_output.py` to an analysis of `lab`, as dataframes of requests, and
yields claims of three sorts:

* A *promise* is an interval, or the answer "nothing is there". It is wrong or right, and has a
  caution or none.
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
from queue_output import KINDS, QUANTILES, Kind, run, truth

from foundation_lab import lab

SEEDS = 10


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

    def sweep(self) -> object:
        """Return the results of a model whose runs are of this kind."""
        runs = [self.run()["time", "duration"].to_dict(as_series=False) for _ in range(SEEDS)]
        return lab.sweep(lambda seed: runs[seed], seeds=range(SEEDS), workers=0)


def promise(name: str, result: lab.Analysis, *, is_wrong: object) -> Claim:
    return Claim(name, "promise", bool(is_wrong), bool(result.cautions))


def detection(name: str, result: lab.Analysis, rows: pl.DataFrame) -> Claim:
    """Return whether a planted effect was found, given the rows of a result that describe it."""
    outcomes = set(rows["outcome"])
    is_missed = "found" not in outcomes
    return Claim(name, "detection", is_missed, is_missed and result.outcome == "undecided")


def nothing(name: str, result: lab.Analysis, rows: pl.DataFrame) -> Claims:
    """Yield the claims about a run without an effect, given the rows that would describe one."""
    outcomes = set(rows["outcome"])
    yield promise(f"{name}: there is none", result, is_wrong="found" in outcomes)
    yield Claim(name, "healthy", "undecided" in outcomes and "found" not in outcomes)


# -- The checks ------------------------------------------------------------------------------------


def percentiles(trial: Trial) -> Claims:
    """Only a sweep has confidence intervals, and only for its highest percentile."""
    if not trial.kind.is_level:
        return
    results = trial.sweep()
    for name, level in QUANTILES.items():
        found = lab.percentiles(results, q=level)
        low, high = found.frame[f"{name}_low", f"{name}_high"].row(0)
        is_wrong = not low <= truth(trial.kind)[name] <= high
        yield promise(f"percentiles: {name} of ten seeds", found, is_wrong=is_wrong)


def trends(trial: Trial) -> Claims:
    if trial.kind.course == "overload":
        found = lab.trends(trial.run())
        yield detection("trends: an overload", found, _rises(found))
    elif trial.kind.course == "steady":
        if not trial.kind.has_episodes:
            found = lab.trends(trial.run())
            yield from nothing("trends", found, found.frame)
        for effect, name in (("ramp", "a ramp of 40 %"), ("step", "a step of 50 %")):
            found = lab.trends(trial.run(effect))
            yield detection(f"trends: {name}", found, _rises(found))


def anomalies(trial: Trial) -> Claims:
    if trial.kind.course != "steady":
        return
    if not trial.kind.has_episodes:
        found = lab.anomalies(trial.run())
        yield from nothing("anomalies", found, found.frame)
    rows = trial.run("incident")
    begin, end = rows["start"].quantile(0.4), rows["start"].quantile(0.5)
    found = lab.anomalies(rows)
    overlapping = found.frame.filter(pl.col("start") < end, pl.col("end") > begin)
    yield detection("anomalies: an incident", found, overlapping)


def correlations(trial: Trial) -> Claims:
    """A queue's latency does correlate with its own arrival rate, so only `other` is judged."""
    if trial.kind.course != "steady":
        return
    other = trial.run()["duration"]
    found = lab.correlations(trial.run().with_columns(other=other))
    yield from nothing("correlations", found, found.frame.filter(related="other"))
    caller = trial.run().with_columns(pl.col("duration") + other, other=other)
    found = lab.correlations(caller.with_columns(time=pl.col("start") + pl.col("duration")))
    yield detection("correlations: half of the latency", found, found.frame.filter(related="other"))


def compare(trial: Trial) -> Claims:
    first = trial.run()
    found = lab.compare(first, trial.run())
    yield Claim("compare: nothing", "promise", bool(len(found.findings)), bool(found.cautions))
    found = lab.compare(first, trial.run("slower"))
    yield Claim("compare: 20 % slower", "detection", not len(found.regressions))


def _rises(found: lab.Analysis) -> pl.DataFrame:
    return found.frame.filter(
        pl.col("metric") != "error_rate", pl.col("value") > pl.col("baseline")
    )


CHECKS = {percentiles: 4, trends: 1, anomalies: 1, correlations: 1, compare: 2}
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
