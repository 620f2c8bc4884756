"""Checks each number in the tables of a run's cell."""

from __future__ import annotations

import html
import math
import re
from collections import Counter
from statistics import fmean

import numpy as np
from bs4 import BeautifulSoup

from tests.verdicts.oracle import LIMIT
from tests.verdicts.sentences.figures import PATTERNS, Figure, UntrueError, require
from tests.verdicts.sentences.of_runs import OBJECTIVE, success_for, with_error
from tests.verdicts.sentences.reader import Scene, Work, items, untruths
from tests.verdicts.tally import EXACT, Tally

NOT_READ = (
    *("Adaptive limits", "Autoscalers", "Backends", "Bulkheads", "Caches", "Connection pools"),
    *("Event loops", "Fallbacks", "Hedges", "Limited resources", "Load balancers"),
    *("Load shedding", "Rate limiters", "Supervisors", "Timeouts"),
)
"""These folded tables each sum up the events of one kind of service; see test_catalogue.py."""


def untruths_of_cell(cell: str, scene: Scene) -> list[str]:
    """Return the untrue rows of a cell. `fault_rows` checks the fields behind its fault table."""
    cell = re.sub(rf"<details><summary[^>]*>(?:{'|'.join(NOT_READ)}) ·.*?</details>", "", cell)
    tables, found, page = [], [], BeautifulSoup(cell.replace("&nbsp;", " "), "html.parser")
    text = html.unescape(re.sub("</?(code|span|b)\\b[^>]*>", "", cell)).replace("\xa0", " ")
    scene.objections = dict(re.findall(r"Undecided for (.*?): (.*?)\.<", text))
    for table in page.select("table"):
        headings, *rows = (
            [each.text.replace("\xa0", " ") for each in row.select("th, td")]
            for row in table.select("tr")
        )
        if headings[0] != "fault":
            tables.append((headings, rows))
    scene.error_rows = [
        (row[0], row[2]) for head, rows in tables if "error" in head for row in rows
    ]
    for headings, rows in tables:
        found += filter(None, (_untruth_of_row(scene, headings, row) for row in rows))
    return found


def objective_row(scene, row):
    (objective,) = items(
        OBJECTIVE.replace("success of {client:name}", "{client:name} success rate"),
        row["objective"],
    )
    least, most = success_for(scene, **objective)
    if row["verdict"] == "undecided":
        scene.work = Work("requests", objective["client"])
        _check_objection(scene, scene.objections[row["objective"]], objective)
        return
    if bounds := re.fullmatch(r"([\d.]+)–([\d.]+ %)", str(row["observed"])):
        for end in (f"{bounds[1]} %", bounds[2]):
            Figure("share", end).lies_between(least, most)
        require((row["verdict"] == "met") == (least >= LIMIT), "wrong verdict")
        require(not row["error budget used"], "a figure with bounds has no error budget")
        return
    _check_budget(row, least, most)
    if row["observed"] == "just under 99 %":
        Figure("share", "99 %").lies_between(least, most)
        require(least < LIMIT and row["verdict"] == "missed", "wrong verdict")
    else:
        row["observed"].lies_between(least, most)
        require((row["verdict"] == "met") == (row["observed"].value >= LIMIT), "wrong verdict")


def _check_budget(row, least, most):
    used = float(str(row.pop("error budget used")).replace(",", "").removesuffix(" %"))
    lowest, highest = (100 * (1 - success) / (1 - LIMIT) for success in (most, least))
    require(lowest - 0.51 <= used <= highest + 0.51, "wrong error budget")
    shares = row.get("by fault", "")
    if parts := re.findall(r": (-?[\d.]+) %", shares.replace(",", "")):
        require(abs(sum(map(float, parts)) - used) <= len(parts), "the shares do not add up")


def stream_row(scene, row):
    if row["stream"] == "leaderless":  # no event has such a period; see test_leaderless.py
        row.clear()
        return
    tally = Tally.of(scene.run, *scene.stream(row["stream"]))
    if isinstance(row["error rate"], str):  # `objective_row` checks the limit and its verdict
        row["error rate"] = _value(re.split(" ?[✓✗]", row["error rate"])[0])
    row["in flight"].equals(tally.count("open"))
    _check_metrics(row, tally, 0, scene.run.until, scene.run.until)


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
    start, end = (row[edge].equals_that_of(edges, float)[0] for edge in ("from", "to"))
    tally = Tally.of(scene.run, *scene.stream(row["stream"]))
    _check_metrics(row, tally, start, end, scene.run.until)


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
    headings = {state: f"time {state}" for state in ("closed", "open", "half-open")}
    for state, heading in (headings | {"down": "downtime"}).items():
        row[heading].equals(lengths[np.equal(states, state)].sum())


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


def protocol_row(scene, row):
    pieces = scene.run.pieces("sessions", row["protocol"])
    tally = Tally.of(scene.run, "sessions", row["protocol"])
    row["sessions"].equals(len(pieces))
    row["completed"].equals(tally.count("ok"))
    row["failed"].lies_between(*(tally.failures + lost for lost in tally.lost))
    row["open"].equals(tally.count("open"))
    for percent in (50, 99) if len(tally.latencies) else ():
        row[f"p{percent}"].equals(tally.quantile(percent / 100))

    # A session without a coordinator shares its messages with the protocol's other traffic.
    has_peers = scene.run.rows("mabeam.coordination.peer_started")
    ids = {piece.first["session_id"] for piece in pieces}
    dropped = scene.run.rows("mabeam.coordination.message_dropped")
    messages = {
        "messages": scene.run.rows("mabeam.coordination.message_sent"),
        "lost": [message for message in dropped if message["reason"] != "session_over"],
        "late": [message for message in dropped if message["reason"] == "session_over"],
    }
    for heading, rows in messages.items():
        if has_peers or not pieces:
            row[heading].lies_between(0, len(rows))
        else:
            row[heading].equals(sum(message["session_id"] in ids for message in rows))


TABLES = {
    ("objective", "observed"): objective_row,
    ("stream", "count"): stream_row,
    ("route", "service"): route_row,
    ("stream", "period"): period_row,
    ("stream", "outcome"): error_row,
    ("event", "count"): event_row,
    ("retry", "calls"): retry_row,
    ("breaker", "state"): breaker_row,
    ("queue", "published"): queue_row,
    ("protocol", "sessions"): protocol_row,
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


def _check_metrics(row, stream, start, end, until):
    tally = stream.begun(start, math.inf if end == until else end)
    row["count"].lies_between(*tally.judged)
    row["throughput"] = _value(row["throughput"].removesuffix("/s"))
    row["throughput"].equals(stream.throughput(start, end, until))
    if tally.count("unknown"):
        require(not isinstance(row["error rate"], Figure), "some outcomes are unknown")
        for percent in (50, 95, 99):
            del row[f"p{percent}"]
        return
    if row["count"].value:
        require(isinstance(row["error rate"], Figure), "only bounds for known outcomes")
        row["error rate"].equals(1 - len(tally.latencies) / row["count"].value)
    for percent in (50, 95, 99) if len(tally.latencies) else ():
        row[f"p{percent}"].equals(tally.quantile(percent / 100))


def _check_objection(scene, text, objective):
    """Check why an objective has no verdict."""
    if "stopped finishing" in text:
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
