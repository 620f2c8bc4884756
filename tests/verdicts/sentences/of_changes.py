"""Checks of the verdict of `what_changed` on two simulations, and of its table."""

from __future__ import annotations

import math
import re
from statistics import fmean, median

import numpy as np

from tests.verdicts.oracle import EVENTS
from tests.verdicts.sentences.figures import require
from tests.verdicts.sentences.reader import NAME, TYPES, items, list_of, reads
from tests.verdicts.sentences.tally import Tally

VERBS = {
    "failed more often": ({"success"}, -1),
    "failed less often": ({"success"}, +1),
    "hung more often": ({"left waiting"}, +1),
    "hung less often": ({"left waiting"}, -1),
    "piled up": ({"left waiting"}, +1),
    "no longer piled up": ({"left waiting"}, -1),
    "became slower": ({"p50", "p99", "the mean wait"}, +1),
    "became faster": ({"p50", "p99", "the mean wait"}, -1),
    "had more slow outliers": ({"p99"}, +1),
    "had fewer slow outliers": ({"p99"}, -1),
    "began more often": ({"throughput"}, +1),
    "began less often": ({"throughput"}, -1),
}
"""For each verb, the figures that can show it, and the direction in which they must have moved."""

TYPES |= {
    "verb": "|".join(VERBS),
    "latency": "p50|p99|the mean wait",
    "more_streams": rf"(?:, {NAME})* and {NAME}",
    "has_faults": "True|False",
    "comparison": "smaller|larger",
    "column": "route|service|client",
    "more": "more|less|fewer",
    "speed": "slower|faster",
    "side": "earlier|later",
    "run": "before|after",
}
_OF = "[ of {stream:name}]"

# -- The verdict -----------------------------------------------------------------------------------


@reads("with faults changed", "with faults={has_faults}")
def other_faults(scene, has_faults=None):
    require(scene.run.faults != scene.usual.faults, "both runs have the same faults")
    require(has_faults in {None, str(bool(scene.run.faults))}, "it is the other way round")


@reads("with services.{name}.{setting:name}={value:number}", "with change=True")
def other_setting(scene, name=None, setting=None, value=None):
    require(scene.run.faults == scene.usual.faults, "the faults differ, too")
    if value:
        settings = scene.services
        for key in f"{name}.{setting}".split("."):
            settings = settings[key]
        value.equals(settings)


@reads("but")
def trade_off(scene):
    require(scene.verb, "no change was named before")


@reads("all work went exactly as before")
def no_difference(scene):
    for kind in EVENTS:
        require(scene.run.pieces(kind) == scene.usual.pieces(kind), f"the {kind} differ")


@reads("no difference stands out")
def no_clear_difference(scene):
    runs = scene.usual, scene.run
    for work in scene.streams:
        before, after = (Tally.of(run, *work).count("failed") for run in runs)
        is_slight = abs(after - before) < 16 + 6 * math.sqrt(2 * min(before, after))
        require(is_slight, f"{after} of {work} failed instead of {before}")
        for share in (0.5, 0.99):
            low, high = sorted(Tally.of(run, *work).quantile(share) for run in runs)
            require(not high > 1.21 * low, f"a quantile of {work} is {low} s and {high} s")


@reads("it is undecided whether {work} changed")
def undecided(scene):
    remark(scene)
    doubt(scene)


@reads("to decide, compare sweeps over several seeds")
def next_step(scene):
    require(scene.verb is None, "a change was stated as certain")


@reads("{work}[{more_streams}] {verb}[ from {start:time} to {end:time}]")
def change(scene, more_streams, verb, start, end):
    scene.verb, scene.period = verb, (0, math.inf)
    if start:
        start.lies_between(0, min(end.value, scene.run.until))
        end.lies_between(start.value, 1.1 * scene.run.until)
        scene.period = start.value, end.value
    for name in re.findall(NAME, (more_streams or "").replace(" and ", " ")):
        require(scene.run.pieces(scene.work.kind, name), f"there is no stream {name}")


@reads("for {work}")
def remark(scene):
    scene.verb, scene.period = None, (0, math.inf)


@reads("success" + _OF + " is <{after:share}|—> instead of <{before:share}|—>")
def success(scene, stream, after, before):
    _check_move(scene, "success", stream, before, after)


@reads("{latency}" + _OF + " is <{after:duration}|—> instead of <{before:duration}|—>")
def latency(scene, latency, stream, after, before):
    _check_move(scene, latency, stream, before, after)


@reads("throughput" + _OF + " is {after:number}/s instead of {before:number}/s")
def throughput(scene, stream, after, before):
    _check_move(scene, "throughput", stream, before, after)


@reads("{after:count}" + _OF + " <was|were> left waiting instead of {before:count}")
def left_waiting(scene, stream, after, before):
    _check_move(scene, "left waiting", stream, before, after)


@reads("which may be chance")
def doubt(scene):
    is_same = scene.usual and scene.run.pieces(*scene.work) == scene.usual.pieces(*scene.work)
    require(not is_same, "the runs are equal")


@reads("but that counts only those that succeeded")
def survivors(scene):
    before, after = (Tally.of(run, *scene.work).count("failed") for run in (scene.usual, scene.run))
    require(after > before, "no more failed")


@reads("but that includes those that failed before")
def rescued(scene):
    before, after = (Tally.of(run, *scene.work).count("failed") for run in (scene.usual, scene.run))
    require(after < before, "no fewer failed")


@reads("{work} pile up in both runs, so their latency depends on the length of the run")
def overload(scene):
    left = [Tally.of(run, *scene.work).count("open") for run in (scene.usual, scene.run)]
    require(min(left) >= 5, f"{left} were left waiting")


@reads("the details have {count} further change[s]")
def further_changes(scene, count):
    count.lies_between(1, len(VERBS) * len(EVENTS) / 2)


@reads("This holds for seed {seed:count}; a sweep shows other seeds")
def seed(scene, seed):
    seed.equals(scene.seed)


# -- Slices by route, and notes --------------------------------------------------------------------


_CONDITION = "{column} = {value:label}"
TYPES["label"] = rf"{NAME}|\(none\)"
TYPES["conditions"] = list_of(_CONDITION, " and ")
_SLICE = "<requests with {conditions}|the other requests>"


@reads(
    _SLICE + " became a {comparison} share of the traffic: {after:share} instead of {before:share}"
)
def share_of_a_slice(scene, *, conditions, comparison, after, before):
    for run, share in ((scene.usual, before), (scene.run, after)):
        ended = Tally.of(run, "requests").ended
        slices = _slices(run, conditions) or [[]]  # a slice may be new, or gone
        share.equals_that_of(slices, lambda own, ended=ended: len(own) / ended)
    require((after.value > before.value) == (comparison == "larger"), "it is the other way round")


@reads(_SLICE + " failed {more} often: {after:share} failed instead of {before:share}")
def failures_of_a_slice(scene, *, conditions, more, after, before):
    scene.verb = f"failed {more} often"
    for run, share in ((scene.usual, before), (scene.run, after)):
        share.equals_that_of(_slices(run, conditions), lambda own: fmean(p.failed for p in own))
    require((after.value > before.value) == (more == "more"), "it is the other way round")


@reads(
    _SLICE
    + " became {speed}[: the median latency is {after:duration} instead of {before:duration}]"
)
def latency_of_a_slice(scene, *, conditions, speed, after, before):
    scene.verb, typical = f"became {speed}", []
    for run, figure in ((scene.usual, before), (scene.run, after)):
        durations = [[p.age for p in own if p.ok] for own in _slices(run, conditions)]
        durations = [own for own in durations if own]
        durations = figure.equals_that_of(durations, median) if figure else durations
        typical.append([np.log(np.add(own, 1e-3)).mean() for own in durations])
    earlier, later = typical if speed == "slower" else typical[::-1]
    require(max(later) > min(earlier), "it is the other way round")


@reads(_SLICE + " had {more} slow outliers: {after:share} instead of {before:share}")
def outliers_of_a_slice(scene, *, conditions, more, after, before):
    """The text does not say from which duration a request is an outlier."""
    scene.verb = f"had {more} slow outliers"
    rare, frequent = (before, after) if more == "more" else (after, before)
    rare.lies_between(0, frequent.low)
    frequent.lies_between(rare.high, 1)
    require(_slices(scene.run, conditions), "there are no such requests")


@reads(
    "Not compared: the latency of {share} of the {side} requests, "
    "whose routes have no {other:side} durations"
)
def new_routes(scene, share, side, other):
    run = scene.run if side == "later" else scene.usual
    ok = Tally.of(run, "requests").count("ok")
    refused = _slices(run, "service = web and route = (none)")  # a fallback may serve them
    parts = [*_slices(run, "route = buy"), *_slices(run, None), *refused]
    share.equals_that_of(parts, lambda own: sum(piece.ok for piece in own) / ok)
    require(side != other, "both are the same side")


@reads(
    "The other mix changed the durations of all requests: latency ×{ratio:number} "
    "({low:number} to {high:number})[ in the geometric mean]"
    "[, median {after:duration} instead of {before:duration}] in {count} requests"
)
def durations_of_another_mix(scene, *, ratio, low, high, after, before, count):
    """Durations of 0 have no logarithm, and the text does not say what stands in for them."""
    tallies = [Tally.of(run, "requests") for run in (scene.usual, scene.run)]
    count.equals(tallies[1].count("ok"))
    for tally, figure in zip(tallies, (before, after), strict=True):
        require(figure or not tally.quantile(0.5), "the medians are left out")
        if figure:
            figure.equals(tally.quantile(0.5))
    floors = min(tally.mean_wait for tally in tallies) * np.array([[1e-3], [0.1]])
    earlier, later = (np.log(np.maximum(t["wait"][t["ok"]], floors)).mean(axis=1) for t in tallies)
    ratio.lies_between(*sorted(np.exp(later - earlier)))
    low.lies_between(0, ratio.high)
    high.lies_between(ratio.low, math.inf)


@reads("The two sides cannot be compared")
def no_comparison(scene):
    kind = next(kind for kind in EVENTS if scene.usual.pieces(kind))
    fewest = min(Tally.of(run, kind).ended for run in (scene.usual, scene.run))
    require(fewest < 100, f"at least {fewest} {kind} ended in each run")


@reads("Not compared: {measure:name}; it needs {count} {work} on each side")
def too_little_work(scene, measure, count):
    column = "ok" if measure in {"latency", "tail"} else None
    tallies = [Tally.of(run, *scene.work) for run in (scene.usual, scene.run)]
    fewest = min(tally.count(column) if column else tally.ended for tally in tallies)
    count.lies_between(fewest + 1, 100)


@reads("Not compared: latency; it needs durations of the same routes on both sides")
def no_durations(scene):
    kind = next(kind for kind in EVENTS if scene.usual.pieces(kind))
    has_durations = [Tally.of(run, kind).count("ok") for run in (scene.usual, scene.run)]
    require(not all(has_durations), "work succeeded in both runs")


def _slices(run, conditions):
    """Return the ended requests of a slice. "The other requests" may leave out any one slice."""
    ended = [piece for piece in run.pieces("requests") if piece.last]
    routes = {row["correlation_id"]: row["endpoint"] for row in run.rows("server.finished")}
    labels = [{piece.group, routes.get(piece.first["correlation_id"], "(none)")} for piece in ended]
    labelled = list(zip(ended, labels, strict=True))
    if conditions:
        values = {item["value"] for item in items(_CONDITION, conditions)}
        slices = [[piece for piece, own in labelled if values <= own]]
    else:
        names = set().union(*labels) - {"(none)"}
        slices = [[piece for piece, own in labelled if name not in own] for name in names]
    return [own for own in slices if own]


# -- The table, with single spaces between its cells -----------------------------------------------


@reads("stream run success p50 p99 throughput left waiting")
def headings(scene):
    scene.unlisted = scene.streams


@reads(
    "[{stream:name} ]{run} <{success:share}|—> <{p50:duration}|—> <{p99:duration}|—> "
    "{throughput:number}/s {left:count}"
)
def row(scene, *, stream, run, success, p50, p99, throughput, left):
    if stream:
        scene.work = scene.stream(stream)
        scene.unlisted.discard(scene.work)
    figures = {"success": success, "p50": p50, "p99": p99, "throughput": throughput}
    for name, figure in (figures | {"left waiting": left}).items():
        events = scene.usual if run == "before" else scene.run
        _check_figure(events, scene.work, (0, math.inf), name, figure)


def _check_move(scene, name, stream, before, after):
    work = scene.stream(stream) if stream else scene.work
    _check_figure(scene.usual, work, scene.period, name, before)
    _check_figure(scene.run, work, scene.period, name, after)
    if scene.verb and before and after:
        figures, direction = VERBS[scene.verb]
        has_moved = np.sign(after.value - before.value) == direction
        require(name in figures and has_moved, f"that does not show that they {scene.verb}")


def _check_figure(run, work, period, name, figure):
    tally = Tally.of(run, *work).begun(*period)
    if name == "success":
        require(figure or not tally.judged[0], "it is left out")
        if figure:
            figure.lies_between(*tally.share("ok"))
        return
    value = {
        "p50": tally.quantile(0.5),
        "p99": tally.quantile(0.99),
        "the mean wait": tally.mean_wait,
        "throughput": tally.ended / (min(period[1], run.until) - period[0]),
        "left waiting": tally.count("open"),
    }[name]
    require(figure or math.isnan(value), f"{name} is left out")
    if figure:
        figure.equals(value)
