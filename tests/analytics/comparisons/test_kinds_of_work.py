"""A finding says which kind of work it counts."""

import polars as pl

from foundation_lab import lab


def messages(slow_queue=None):
    number = pl.int_range(2000)
    queue = pl.when(number % 2 == 0).then(pl.lit("mail")).otherwise(pl.lit("print"))
    usual = 0.1 + number % 7 / 1000
    return pl.select(
        sequence=number,
        work=pl.lit("messages"),
        time=number + 1.0,
        queue=queue,
        duration=pl.when(queue.eq_missing(slow_queue)).then(5 * usual).otherwise(usual),
        outcome=pl.lit("ok"),
    )


def test_a_slice_of_messages_counts_messages():
    (change,) = lab.compare(messages(), messages(slow_queue="mail")).findings
    assert (change.conditions, change.requests) == ({"queue": "mail"}, 1000)
    assert change.noun == "message"
