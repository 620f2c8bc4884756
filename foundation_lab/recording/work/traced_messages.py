"""The messages in imported traces, each from its sending until a consumer has handled it.

Instrumentations record a message in one of two ways. The consumer's span links to the span that
sent it, with one link for each message of a batch; the import has put the ends of those spans into
the field `sent`. Or the consumer's span is a child of the sender's.

A *delivery* is a message and a subscription: the service, the destination and the consumer group.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.recording.calls.table import IMPORTED
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.traces.messaging import (
    OTHER,
    PROCESS,
    RECEIVE,
    SETTLE,
    messaging_facts,
    with_facts,
)

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_KIND: Final = pl.col("kind")
_STEP: Final = pl.col("step")
_SITE: Final = ("sender", "sending", "topic")
"""The service, the operation and the destination of a sender; they stand for its queue."""

_SUBSCRIBER: Final = ("service", "subscription")

_RECEIPT: Final = 0.001
"""The seconds up to which a consumer's span only marks that a message arrived."""

_FEWEST: Final = 10
"""Fewer messages do not show which ones a subscription gets, or that its name is a lasting one."""

_FAR_MORE: Final = 5
"""A subscriber missed messages if it skipped so many times as many in a row as it did thrice.
Filters and samplers skip messages, too; if they let 100 random ones pass, fewer than one in a
thousand recordings have such a row."""


def messages(recording: Events) -> pl.DataFrame:
    """Return a row for each delivery; see `_still_open` for those without an outcome.

    The `sequence`, `operation` and `outcome` are those of the consumer's span, which the messages
    of a batch share. `wait` is the time before that span began. If the span only receives the
    message, the times and the outcome are those of its handler.
    """
    calls = recording.lazy_calls()
    links = _links(recording)
    if links.is_empty() and _collect(calls.select("kind").filter(_KIND == "consumer")).is_empty():
        # In polars 1.37, a frame without columns gains a row when a constant is added.
        return pl.DataFrame(schema={"sequence": pl.Int64})
    facts = messaging_facts(recording)
    spans = _consuming_spans(calls, links, facts)
    handlings = _handlings(calls, spans, links)
    handlers = _detached_handlers(calls, spans, handlings)
    handlings = pl.concat([handlings, _of_unknown_senders(spans, handlings, handlers)])
    handled = _without_other_steps(_with_handlers(_with_subscriptions(handlings), handlers))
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


def _links(recording: Events) -> pl.DataFrame:
    """Return the `sequence` of a span and the time `sent` for each message that it links to."""
    names = [name for name in IMPORTED if name in recording.counts]
    tables = [recording.lazy_table(name) for name in names if "sent" in recording.schema(name)]
    if not tables:
        return pl.DataFrame(schema={"sequence": pl.Int64, "sent": pl.Float64})
    texts = _collect(pl.concat(each.select("sequence", "sent").drop_nulls() for each in tables))
    times = pl.col("sent").str.strip_chars("[]").str.split(",")
    return texts.with_columns(times).explode("sent").cast({"sent": pl.Float64})


def _is_among(rows: pl.DataFrame) -> pl.Expr:
    return pl.col("sequence").is_in(rows["sequence"].unique().implode())


def _consuming_spans(calls: pl.LazyFrame, links: pl.DataFrame, facts: pl.DataFrame) -> pl.DataFrame:
    """Return the spans that may be a step of a delivery, with their facts."""
    may_consume = _is_among(links) | _is_among(facts.drop_nulls("step")) | (_KIND == "consumer")
    return with_facts(_collect(calls.filter(may_consume)), facts)


def _handlings(calls: pl.LazyFrame, spans: pl.DataFrame, links: pl.DataFrame) -> pl.DataFrame:
    """Return the spans that took part in handling a message, once for each, with its `sent`."""
    children = spans.filter(~_is_among(links))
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


def _detached_handlers(
    calls: pl.LazyFrame, spans: pl.DataFrame, handlings: pl.DataFrame
) -> pl.DataFrame:
    """Return the children that do the work of spans which only receive messages.

    Brave, for example, ends the consumer's span after a microsecond, and does not mark its child
    as a step of the delivery::

        poll        |
        on-message   |---------- failed

    A span without a step is taken for such a receipt if it is too short to be a handler, or if its
    child begins after it. Other children that outlast a span are background work.
    """
    receipts = spans.filter(_STEP.is_in((RECEIVE, OTHER))).select(
        "service", "step", parent="sequence", received="time", receiving="duration"
    )
    children = _beyond_dispatches(calls, _children(calls, receipts))
    outlasts = pl.col("time") > pl.col("received")
    follows = (pl.col("receiving") <= _RECEIPT) | (pl.col("start") >= pl.col("received"))
    is_local = _KIND.is_in(("internal", "consumer"))
    is_handler = pl.when(step=RECEIVE).then(outlasts | is_local).otherwise(outlasts & follows)
    is_settling = _is_among(spans.filter(step=SETTLE))
    return (
        children.filter(is_handler, ~is_settling, ~_is_among(handlings))
        .sort("start", "sequence")
        .with_columns(place=pl.int_range(pl.len()).over("parent", "operation"))
    )


def _children(calls: pl.LazyFrame, parents: pl.DataFrame) -> pl.DataFrame:
    """Return the children of some spans within their `service`, with the further columns."""
    is_child = pl.col("parent").is_in(parents["parent"].implode())
    return _collect(calls.filter(is_child)).join(parents, on=["parent", "service"])


def _beyond_dispatches(calls: pl.LazyFrame, children: pl.DataFrame) -> pl.DataFrame:
    """Replace each span that only passes its message on with the children that outlast it."""
    is_brief = (pl.col("duration") <= _RECEIPT) & ~HAS_FAILED
    brief = children.filter(is_brief, _KIND == "internal").select(
        *("service", "step", "received", "receiving"),
        parent="sequence",
        receipt="parent",
        passed="time",
    )
    if brief.is_empty():
        return children
    further = _children(calls, brief).filter(pl.col("time") > pl.col("passed"))
    others = children.filter(~pl.col("sequence").is_in(further["parent"].implode()))
    further = further.with_columns(parent="receipt").select(children.columns)
    return pl.concat([others, _beyond_dispatches(calls, further)])


def _of_unknown_senders(
    spans: pl.DataFrame, handlings: pl.DataFrame, handlers: pl.DataFrame
) -> pl.DataFrame:
    """Return a receipt for each handled message whose sender has no span, as sent when handled."""
    starts = handlers.group_by("parent", "place").agg(sent=pl.min("start"))
    is_handled_by_link = pl.col("sequence").is_in(handlings["parent"].drop_nulls().implode())
    receipts = spans.filter(_KIND == "consumer", ~_is_among(handlings), ~is_handled_by_link)
    found = receipts.join(starts, left_on="sequence", right_on="parent")
    return found.select(handlings.columns).sort("sequence", "sent")


def _with_handlers(handlings: pl.DataFrame, handlers: pl.DataFrame) -> pl.DataFrame:
    """Give each receipt the times of its handlers, and the outcome of one that failed.

    Handlers of one name take the messages of a batch in their order, and an only one takes them
    all. If there are more than messages, they are attempts, and the last one decides.
    """
    if handlers.is_empty():
        return handlings
    rows = handlings.with_row_index("row").with_columns(
        message=pl.int_range(pl.len()).over("sequence"), last=pl.len().over("sequence") - 1
    )
    receipts = rows.select("row", "message", "last", parent="sequence")
    handlers = handlers.with_columns(is_only=pl.len().over("parent", "operation") == 1)
    own = handlers.filter(~pl.col("is_only")).join(
        receipts.unique("parent").select("parent", "last"), "parent"
    )
    own = own.with_columns(message=pl.min_horizontal("place", "last"))
    pairs = pl.concat(
        [
            own.join(receipts.drop("last"), ["parent", "message"]),
            handlers.filter("is_only").join(receipts, "parent"),
        ],
        how="diagonal",
    ).sort("start", "sequence")
    is_final = pl.col("sequence") == pl.col("sequence").last().over("row", "operation")
    ends = (
        pairs.with_columns(has_failed=is_final & HAS_FAILED)
        .group_by("row")
        .agg(
            pl.min("start"),
            pl.max_horizontal(pl.max("time"), pl.max("received")).alias("time"),
            pl.col("outcome", "error").filter("has_failed").last(),
        )
    )
    return rows.update(ends, on="row").sort("row").select(handlings.columns)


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
    delivery, has_failed = [*_SUBSCRIBER, "sent"], HAS_FAILED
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

    producers = calls.filter(_KIND == "producer", ~HAS_FAILED)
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
