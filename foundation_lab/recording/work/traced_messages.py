"""The messages in imported traces, each from its sending until a consumer has handled it.

Instrumentations record a message in one of two ways. The consumer's span links to the span that
sent it, with one link for each message of a batch; the import has put the ends of those spans into
the field `sent`. Or the consumer's span is a child of the sender's.

A *delivery* is a message and a subscription: the service, the destination and the consumer group.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.calls import IMPORTED
from foundation_lab.recording.traces.messaging import PROCESS, RECEIVE, messaging_facts, with_facts

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording

_KIND: Final = pl.col("kind")
_STEP: Final = pl.col("step")
_SITE: Final = ("sender", "sending", "topic")
"""The service, the operation and the destination of a sender; they stand for its queue."""

_SUBSCRIBER: Final = ("service", "subscription")

_FEWEST: Final = 10
"""Fewer messages do not show which ones a subscription gets, or that its name is a lasting one."""

_FAR_MORE: Final = 5
"""A subscriber missed messages if it skipped so many times as many in a row as it did thrice.
Filters and samplers skip messages, too; if they let 100 random ones pass, fewer than one in a
thousand recordings have such a row."""


def messages(recording: Recording) -> pl.DataFrame:
    """Return a row for each delivery; see `_still_open` for those without an outcome.

    The `sequence`, `operation` and `outcome` are those of the consumer's span, which the messages
    of a batch share. `wait` is the time before that span began.
    """
    calls = recording.lazy_calls()
    links = _links(recording)
    if links.is_empty() and _collect(calls.select("kind").filter(_KIND == "consumer")).is_empty():
        # In polars 1.37, a frame without columns gains a row when a constant is added.
        return pl.DataFrame(schema={"sequence": pl.Int64})
    facts = messaging_facts(recording)
    handled = _without_other_steps(_with_subscriptions(_handlings(calls, links, facts)))
    # A consumer that polls may begin its span before the message is sent, and clocks may differ.
    sent, began, end = pl.col("sent"), pl.col("start"), pl.col("time")
    start = pl.when(sent < end).then(sent).otherwise(began)
    ended = handled.select(
        *("sequence", "time", "outcome", "error", "service", "correlation_id", "operation"),
        start=start,
        duration=end - start,
        wait=(began - start).clip(lower_bound=0),
        subscription="subscription",
    )
    return pl.concat([ended, _still_open(calls, handled, facts)], how="diagonal")


def _collect(rows: pl.LazyFrame) -> pl.DataFrame:
    return rows.collect(engine="streaming")  # an import may be larger than the memory


def _links(recording: Recording) -> pl.DataFrame:
    """Return the `sequence` of a span and the time `sent` for each message that it links to."""
    names = [name for name in IMPORTED if name in recording.counts]
    tables = [recording.lazy_table(name) for name in names if "sent" in recording.schema(name)]
    if not tables:
        return pl.DataFrame(schema={"sequence": pl.Int64, "sent": pl.Float64})
    texts = _collect(pl.concat(each.select("sequence", "sent").drop_nulls() for each in tables))
    times = pl.col("sent").str.strip_chars("[]").str.split(",")
    return texts.with_columns(times).explode("sent").cast({"sent": pl.Float64})


def _handlings(calls: pl.LazyFrame, links: pl.DataFrame, facts: pl.DataFrame) -> pl.DataFrame:
    """Return the spans that took part in handling a message, once for each, with its `sent`."""
    has_links = pl.col("sequence").is_in(links["sequence"].unique().implode())
    has_step = pl.col("sequence").is_in(facts.drop_nulls("step")["sequence"].implode())
    spans = with_facts(_collect(calls.filter(has_links | has_step | (_KIND == "consumer"))), facts)
    children = spans.filter(~has_links)
    parents = calls.filter(pl.col("sequence").is_in(children["parent"].drop_nulls().implode()))
    senders = parents.select(parent="sequence", sent="time", sender="service", sender_kind="kind")
    # Within one service, the parent may also be the poll that received the message.
    is_sender = (pl.col("sender_kind") == "producer") | (pl.col("sender") != pl.col("service"))
    by_parent = children.join(_collect(senders), on="parent").filter(is_sender)
    by_link = spans.join(links, on="sequence")
    direct = pl.concat([by_link, by_parent.select(by_link.columns)]).sort("sequence", "sent")
    within = _within_receiving(children.filter(_STEP > RECEIVE), direct.filter(step=RECEIVE))
    return pl.concat([direct, within.select(direct.columns)]).sort("sequence", "sent")


def _within_receiving(children: pl.DataFrame, received: pl.DataFrame) -> pl.DataFrame:
    """Give spans without links the messages that their parent received.

    An only child handles them all. Several children are taken to handle one each, in their order.
    """
    place, count = pl.int_range(pl.len()).over("parent"), pl.len().over("parent")
    messages = received.select("service", "sent", parent="sequence").with_columns(place=place)
    last = messages.group_by("parent").agg(last=pl.max("place"))
    children = children.join(last, on="parent").sort("start", "sequence")
    several = children.filter(count > 1).with_columns(place=pl.min_horizontal(place, "last"))
    one_each = several.join(messages, on=["parent", "service", "place"])
    whole = children.filter(count == 1).join(messages, on=["parent", "service"])
    return pl.concat([one_each, whole], how="diagonal")


def _with_subscriptions(handlings: pl.DataFrame) -> pl.DataFrame:
    """Add `subscription`; a step without a destination or a group has that of the other steps."""

    def shared(column: str, *keys: str) -> pl.Expr:
        of_main_step = pl.col(column).sort_by("step", "sequence").drop_nulls().last()
        return pl.col(column).fill_null(of_main_step.over("service", "sent", *keys))

    # Without attributes, only names such as "process emails" tell two queues apart.
    by_name = pl.when(step=PROCESS).then("operation")
    return (
        handlings.with_columns(shared("destination").fill_null(by_name))
        .with_columns(shared("destination"))
        .with_columns(shared("group", "destination"))
        .with_columns(
            subscription=pl.concat_str(
                "destination", "group", separator=", ", ignore_nulls=True
            ).replace("", None)
        )
    )


def _without_other_steps(handlings: pl.DataFrame) -> pl.DataFrame:
    """Keep the main step of each delivery, though receiving and settling may link to it, too.

    That step may occur several times, since one span can send several messages, and a message can
    be delivered again. If only another step failed, the delivery gets that outcome.
    """
    delivery, has_failed = [*_SUBSCRIBER, "sent"], pl.col("outcome") != "ok"
    rank = "step", _KIND == "consumer", "sequence"
    name = pl.format("{} {}", "step", pl.col("operation").fill_null(""))
    rows = handlings.with_columns(is_main=name == name.sort_by(*rank).last().over(delivery))
    is_main = pl.col("is_main")
    would_be_lost = has_failed.any().over(delivery) & ~(is_main & has_failed).any().over(delivery)
    is_last = pl.col("sequence") == pl.col("sequence").filter(is_main).max().over(delivery)
    return rows.with_columns(
        pl.when(would_be_lost, is_last)
        .then(pl.col(each).filter(has_failed).last().over(delivery))
        .otherwise(each)
        for each in ("outcome", "error")
    ).filter(is_main)


def _still_open(calls: pl.LazyFrame, handled: pl.DataFrame, facts: pl.DataFrame) -> pl.DataFrame:
    """Return the messages that a subscriber of their queue should have handled, but has not."""

    def lasting(name: str) -> pl.Expr:
        return pl.when(pl.len().over(name) >= _FEWEST).then(name)

    producers = calls.filter(_KIND == "producer", pl.col("outcome") == "ok")
    own = producers.select(
        "sequence", "correlation_id", sender="service", sending="operation", sent="time"
    )
    sent = _collect(own).join(facts, on="sequence", how="left").sort("sequence")
    taken = handled.select("service", lasting("subscription"), "sent").unique()
    found = [taken.clear().with_columns(correlation_id=pl.lit(None, pl.String))]
    for queue in sent.with_columns(topic=lasting("destination")).partition_by(_SITE):
        takers = taken.join(queue, on="sent", how="semi")
        for mine in takers.partition_by(_SUBSCRIBER):
            missed = _missed(_meant_for(mine, queue, takers), mine["sent"])
            subscriber = mine.select(_SUBSCRIBER).head(1)
            found.append(subscriber.join(missed.select("sent", "correlation_id"), how="cross"))
    return pl.concat(found).rename({"sent": "start"}).sort("start", *_SUBSCRIBER, "correlation_id")


def _meant_for(mine: pl.DataFrame, queue: pl.DataFrame, takers: pl.DataFrame) -> pl.DataFrame:
    """Return the messages of a queue, without those that a competitor of a subscriber took.

    The subscribers of a topic get the same messages. Those that share a queue, or take it over,
    have only redeliveries in common.
    """
    is_mine = pl.col("sent").is_in(mine["sent"].implode())
    fewer = pl.len().clip(upper_bound=len(mine))
    gets_copies = (is_mine.sum() >= _FEWEST) & (is_mine.sum() > fewer / 2)
    of_competitors = takers.filter(~is_mine, ~gets_copies.over(_SUBSCRIBER))
    return queue.join(of_competitors, on="sent", how="anti", maintain_order="left")


def _missed(queue: pl.DataFrame, handled: pl.Series) -> pl.DataFrame:
    """Return the unusually long rows of messages that a subscriber skipped, once it had begun."""
    is_handled, row = pl.col("sent").is_in(handled.implode()), pl.col("row")
    numbered = queue.with_columns(row=is_handled.cum_sum()).with_columns(is_last=row == row.max())
    skipped = numbered.filter(~is_handled, row > 0)
    usual = skipped["row"].unique_counts().sort(descending=True)[2:3].sum()
    length = pl.len().over(row)
    is_long = (length >= _FEWEST) & (len(handled) >= _FEWEST)
    return skipped.filter(length > _FAR_MORE * usual, pl.col("is_last") | is_long)
