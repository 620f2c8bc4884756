"""Checks of a run's cell: its headline, its key figures and its tables."""

from __future__ import annotations

import html
import math
import re
from collections import Counter
from statistics import fmean

import numpy as np

from tests.verdicts.oracle import LIMIT
from tests.verdicts.sentences.figures import PATTERNS, Figure, UntrueError, require
from tests.verdicts.sentences.of_agents import lost_drops
from tests.verdicts.sentences.of_runs import OBJECTIVE, success_for, with_error
from tests.verdicts.sentences.reader import TYPES, Scene, Work, items, reads, untruths
from tests.verdicts.sentences.tally import EXACT, Tally

NOT_READ = (
    *("Adaptive limits", "Autoscalers", "Backends", "Bulkheads", "Caches", "Connection pools"),
    *("Event loops", "Fallbacks", "Hedges", "Limited resources", "Load balancers"),
    *("Load shedding", "Rate limiters", "Supervisors", "Timeouts"),
)
"""These folded tables each sum up the events of one kind of service; see tests/summary."""

TYPES["in_flight"] = TYPES["broke"] = ".+?"
TYPES["call"] = r"model\(.*?keep='events'\)"


def untruths_of_cell(cell: str, scene: Scene) -> list[str]:
    """Return the `untruths` of the text of a cell, and those of its tables."""
    cell = re.sub(rf"<details><summary[^>]*>(?:{'|'.join(NOT_READ)}) ·.*?</details>", "", cell)
    tables = []

    def take_out(table: re.Match) -> str:
        headings, *rows = (
            [html.unescape(text) for text in re.findall(r"<t[hd] [^>]*>(.*?)</t[hd]>", row)]
            for row in re.findall("<tr>(.*?)</tr>", table[0])
        )
        if headings[0] == "Other faults":
            return "".join(f" {faults}: {effect}" for faults, effect in rows)
        tables.append((headings, rows))
        return ""

    markup = re.sub("<table.*?</table>", take_out, cell)
    found = untruths(" ".join(html.unescape(re.sub("<[^>]+>", " ", markup)).split()), scene)
    scene.error_rows = [
        (row[0], row[2]) for head, rows in tables if "error" in head for row in rows
    ]
    for headings, rows in tables:
        found += filter(None, (_untruth_of_row(scene, headings, row) for row in rows))
    return found


# -- Text ------------------------------------------------------------------------------------------


@reads(
    "shop · seed {seed:count} · {length:duration} of virtual time · complete[ · {call}]",
    "team · seed {seed:count} · {length:duration} of virtual time · complete[ · {call}]",
)
def headline(scene, seed, length, call):
    seed.equals(scene.seed)
    length.equals(scene.run.until)


@reads(
    "The success rate is an estimate: the run ended with {in_flight} in flight, "
    "{failed:count} counted as failed[. No look-ahead: the model {broke} after the end of the run]"
)
def estimate(scene, in_flight, failed, broke):
    for count, group, noun in re.findall(r"([\d,]+) `(\w+)` (request|message)", in_flight):
        Figure("count", count).equals(Tally.of(scene.run, f"{noun}s", group).count("open"))
    counts = re.findall(r"\b\d+", in_flight.replace(",", ""))
    failed.lies_between(
        0 if broke else 1, math.inf if "more" in in_flight else sum(map(int, counts))
    )


@reads(
    "{total:count} requests {success:share} succeeded {rate:number} per second"
    "[ {p50:duration} p50 {p99:duration} p99 Latencies are those of successful requests]"
)
def key_figures(scene, *, total, success, rate, p50, p99):
    tally = Tally.of(scene.run, "requests")
    total.lies_between(*tally.judged)
    success.equals(tally.count("ok") / total.value)
    rate.equals(tally.ended / scene.run.until)
    _check_quantiles(tally, {0.5: p50, 0.99: p99})


@reads("{ok:count} of {total:count} {work} completed[ {median:duration} median time to a result]")
def completed_sessions(scene, ok, total, median):
    ok.equals(scene.tally.count("ok"))
    total.lies_between(*scene.tally.judged)
    if median:
        median.equals(scene.tally.quantile(0.5))


@reads("{count} {work} still open")
def only_open_sessions(scene, count):
    count.equals(len(scene.tally))


@reads("{count} agent messages lost")
def lost_agent_messages(scene, count):
    count.equals(len(lost_drops(scene.run)))


@reads("{count} more in the report")
def further_routes(scene, count):
    count.equals(len({row["service_id"] for row in scene.run.rows("server.finished")}) - 5)
    require(count.value > 1, "a single row is hidden")


@reads("{count} events")
def events(scene, count):
    count.equals(sum(scene.run.counts.values()))


@reads("Beside these, {count} {work} never ended")
def overdue_beside_errors(scene, count):
    count.lies_between(*scene.tally.lost)


@reads(
    "Work by stream and period · run.periods Work counts in the period in which it began; "
    "a sentence on a fault also counts the work that was already under way. "
    "Durations are those of successful work[. The frame has all {rows:count} rows]"
)
def periods_follow(scene, rows):
    require(scene.run.faults, "no fault divides the run")
    if rows:
        rows.equals(len(scene.streams) * round(rows.value / len(scene.streams)))


@reads(
    "Failures by origin · run.errors The share is that of all ended work of the stream",
    "A failed call that its request survived, as by a retry, is only in run.calls",
)
def errors_follow(scene):
    require(
        any(Tally.of(scene.run, *work).count("failed") for work in scene.streams), "none failed"
    )


@reads("<Circuit breakers|Retries|Message queues> · run.{frame:name}")
def services_follow(scene, frame):
    kind = {"breakers": "circuit_breaker", "retries": "retry", "queues": "queue"}[frame]
    require(any(own["kind"] == kind for own in scene.services.values()), f"there is no {kind}")


# -- Tables ----------------------------------------------------------------------------------------


def objective_row(scene, row):
    (objective,) = items(OBJECTIVE, row["objective"])
    least, most = success_for(scene, **objective)
    if row["verdict"] == "no verdict":
        scene.work = Work("requests", objective["client"])
        _check_objection(scene, row["observed"], objective)
    elif row["observed"] == "just under 99 %":
        Figure("share", "99 %").lies_between(least, most)
        require(least < LIMIT and row["verdict"] == "missed", "wrong verdict")
    else:
        row["observed"].lies_between(least, most)
        require((row["verdict"] == "met") == (row["observed"].value >= LIMIT), "wrong verdict")


def client_row(scene, row):
    tally = Tally.of(scene.run, "requests", None if row["client"] == "all" else row["client"])
    row["finished"].equals(tally.ended)
    row["per second"].equals(tally.ended / scene.run.until)
    _check_success(tally, row["success"])
    _check_quantiles(tally, {0.5: row["p50"], 0.99: row["p99"]})


def route_row(scene, row):
    calls = scene.run.rows("server.finished", service_id=row["service"], endpoint=row["route"])
    durations = [call["duration"] for call in calls if call["outcome"] == "ok"]
    row["requests"].equals(len(calls))
    row["error rate"].equals(1 - len(durations) / len(calls))
    if durations:
        row["p50"].equals(np.quantile(durations, 0.5))
        row["p99"].equals(np.quantile(durations, 0.99))


def period_row(scene, row):
    edges = [
        0,
        scene.run.until,
        *(time for fault in scene.run.faults for time in fault[2:4] if time),
    ]
    start, end = (row[edge].equals_that_of(edges, float)[0] for edge in ("start", "end"))
    tally = Tally.of(scene.run, *scene.stream(row["stream"]))
    tally = tally.begun(start, math.inf if end == scene.run.until else end)
    row["overdue"].lies_between(*tally.lost)
    row["count"].equals(tally.ended + row["overdue"].value)
    row["failed"].equals(tally.count("failed"))
    row["per second"].equals(row["count"].value / (end - start))
    _check_success(tally, row["success"])
    _check_quantiles(tally, {0.5: row["p50"], 0.95: row["p95"], 0.99: row["p99"]})
    if row["mean"]:
        durations = tally["wait"][tally["ok"]]
        most = math.inf if tally.lost[1] else durations.mean()  # late work counts, too
        row["mean"].lies_between(durations.mean() if len(durations) else 0, most)


def error_row(scene, row):
    ended = [piece for piece in scene.run.pieces(*scene.stream(row["stream"])) if piece.last]
    alike = [piece for piece in ended if piece.failed]
    if "client" in ended[0].first:
        alike = [
            p
            for p in alike
            if (p.last["outcome"], p.last["error"]) == (row["outcome"], row["error"])
        ]
        # Only the roots can tell the rows with one error apart.
        is_split = sum(other == (row["stream"], row["error"]) for other in scene.error_rows) > 1
    else:
        alike, is_split = with_error(scene, alike, row["error"], None) or alike, False
        alike = [p for p in alike if p.first.get("agent_id") in {None, row["root service"]}]
    times = sorted(piece.end for piece in alike)
    row["count"].lies_between(1 if is_split else len(alike), len(alike))
    row["share"].equals(row["count"].value / len(ended))
    row["first at"].equals_that_of(times if is_split else times[:1], float)
    row["last at"].equals_that_of(times if is_split else times[-1:], float)


def event_row(scene, row):
    row["count"].equals(scene.run.counts.get(row["event"]))


def retry_row(scene, row):
    def rows(event):
        return scene.run.rows(f"retry.{event}", service_id=row["retry"])

    attempts = Counter(min(start["attempt"], 2) for start in rows("attempt_start"))
    row["calls"].equals(attempts[1])
    row["attempts"].equals(attempts.total())
    row["attempts per call"].equals(attempts.total() / attempts[1])
    row["succeeded"].equals(len(rows("attempt_success")))
    row["recovered"].equals(sum(success["attempt"] > 1 for success in rows("attempt_success")))
    row["failed attempts"].equals(len(rows("attempt_failure")))
    row["exhausted"].equals(len(rows("exhausted")))
    row["ignored"].equals(len(rows("ignored_error")))
    row["backoff"].equals(sum(backoff["delay"] for backoff in rows("backoff")))


def breaker_row(scene, row):
    def rows(event):
        return scene.run.rows(f"circuit_breaker.{event}", service_id=row["breaker"])

    calls = {"calls": "start", "succeeded": "success", "failed": "failure", "timeouts": "timeout"}
    for column, event in (calls | {"ignored": "ignored", "rejected": "rejected"}).items():
        row[column].equals(len(rows(f"call_{event}")))
    states = ["closed", *(change["to"].replace("_", "-") for change in rows("state_change"))]
    lengths = np.diff([0, *(change["time"] for change in rows("state_change")), scene.run.until])
    row["opened"].equals(states.count("open"))
    require(row["state"] == states[-1], f"it was {states[-1]}")
    for state in ("closed", "open", "half-open", "down"):
        row[f"{state} for"].equals(lengths[np.equal(states, state)].sum())


def queue_row(scene, row):
    def rows(*events):
        return scene.run.rows(*(f"queue.{event}" for event in events), service_id=row["queue"])

    events = "published full delivered redelivered acknowledged dead_lettered dropped redriven"
    for event in events.split():
        row[event.replace("_", " ")].equals(len(rows(event)))
    steps = rows("published", "acknowledged", "dead_lettered", "dropped")
    depths = np.cumsum([1 if step["event"] == "queue.published" else -1 for step in steps])
    row["depth"].equals(depths[-1])
    row["peak depth"].equals(depths.max())
    row["peak at"].equals(steps[depths.argmax()]["time"])
    for field, event in {"age": "acknowledged", "wait": "delivered"}.items():
        if values := [message[field] for message in rows(event)]:
            row[f"{field} mean"].equals(fmean(values))
            row[f"{field} p95"].equals(np.quantile(values, 0.95))
            row[f"{field} max"].equals(max(values))


TABLES = {
    ("objective", "observed"): objective_row,
    ("client", "finished"): client_row,
    ("route", "service"): route_row,
    ("stream", "period"): period_row,
    ("stream", "outcome"): error_row,
    ("event", "count"): event_row,
    ("retry", "calls"): retry_row,
    ("breaker", "state"): breaker_row,
    ("queue", "published"): queue_row,
}
"""The check of a row, by the first two headings of its table."""


def _untruth_of_row(scene: Scene, headings: list[str], texts: list[str]) -> str | None:
    row = dict(zip(headings, map(_value, texts), strict=True))
    try:
        require((*headings[:2],) in TABLES, "no check reads this table")
        TABLES[*headings[:2]](scene, row)
        for heading, value in row.items():
            require(not isinstance(value, Figure) or value.is_checked, f"{heading} was not checked")
    except UntrueError as error:
        return f"{row}: {error}"
    return None


def _value(text: str) -> Figure | str | None:
    for kind in ("share", "duration", "number"):
        if re.fullmatch(PATTERNS[kind], text):
            return Figure(kind, text)
    return None if text == "—" else text


def _check_success(tally, figure):
    require(figure or not tally.judged[0], "the success is left out")
    if figure:
        figure.lies_between(*tally.share("ok"))


def _check_quantiles(tally, figures):
    for share, figure in figures.items():
        require(figure or not tally.count("ok"), "a latency is left out")
        if figure:
            tally.check_quantile_with_late_work(figure, share)


def _check_objection(scene, text, objective):
    """Check why an objective has no verdict."""
    if "stood still" in text:
        require(
            not (
                found := untruths(
                    text.replace("requests", f"requests of {scene.work.group}"), scene
                )
            ),
            str(found),
        )
        return
    if text == "no request finished":
        start, end = objective["start"], objective["end"]
        period = (start.value, end.value) if start else (0, math.inf)
        ends = scene.tally["end"][~scene.tally["open"]] + EXACT
        require(not ((ends >= period[0]) & (ends < period[1])).any(), "some did")
        return
    known = (
        "too many requests never ended",
        "no value",
        "requests take too long for this run to judge",
    )
    require(text in known, "no check reads this reason")
    require(scene.tally.count("open") or text == "no value", "all requests ended")
