"""Random requests of a shop, in which tests plant changes."""

import numpy as np
import polars as pl

ROUTES = {"/product": (0.6, 0.03), "/search": (0.25, 0.12), "/pay": (0.15, 0.3)}
"""The share and the median duration of each route."""


def requests(seed, begin=0, count=4000, spells=0.1):
    """Return ten minutes of requests; each pod has slow and fast spells of half a minute."""
    draw = np.random.default_rng(seed)
    shares, medians = np.array(list(ROUTES.values())).T
    route, pod = draw.choice(3, count, p=shares), draw.integers(4, size=count)
    time = np.sort(draw.uniform(0, 600, count))
    spell = draw.normal(0, spells, (4, 20))[pod, (time // 30).astype(int)]
    return pl.DataFrame(
        {
            "time": begin + time,
            "route": np.array(list(ROUTES))[route],
            "pod": np.array(["a", "b", "c", "d"])[pod],
            "region": draw.choice(["us", "eu"], count),
            "duration": medians[route] * np.exp(spell + draw.normal(0, 0.4, count)),
            "outcome": np.where(draw.random(count) < 0.002, "error", "ok"),
        }
    )


def slower(rows, factor, *conditions, **values):
    return rows.with_columns(
        pl.col("duration") * pl.when(*conditions, **values).then(factor).otherwise(1)
    )


def failing(rows, every, *conditions, **values):
    is_hit = pl.int_range(pl.len()) % every == 0
    failed = pl.when(is_hit, *conditions, **values).then(pl.lit("error"))
    return rows.with_columns(outcome=failed.otherwise("outcome"))
