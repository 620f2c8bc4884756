"""A day of healthy requests, and ways to give it incidents."""

import numpy as np
import polars as pl

HOUR, DAY = 3_600, 86_400
TIME = pl.col("time")


def traffic(seconds=DAY, count=15_000, seed=1):
    """Return healthy requests for three routes, of which 0.2 % fail."""
    dice = np.random.default_rng(seed)
    columns = {
        "time": np.sort(dice.uniform(0, seconds, count)),
        "duration": 0.08 * dice.lognormal(0, 0.4, count),
        "outcome": np.where(dice.random(count) < 0.002, "error", "ok"),
        "operation": dice.choice(["GET /home", "GET /search", "GET /cart"], count),
        "service": "web",
    }
    return pl.DataFrame(columns)


def during(start, length):
    return TIME.is_between(start, start + length)


def failing(rows, when):
    return rows.with_columns(outcome=pl.when(when).then(pl.lit("error")).otherwise("outcome"))


def slower(rows, when, factor):
    return rows.with_columns(pl.col("duration") * pl.when(when).then(factor).otherwise(1))


def troubled_day():
    rows = failing(traffic(), during(15 * HOUR, 300))
    rows = failing(rows, during(3 * HOUR, HOUR) & (pl.col("operation") == "GET /cart"))
    return slower(rows, during(9 * HOUR, HOUR), 4)
