"""Why a request ended as it did: the call in which its failure began, and the faults that it met.

A recording does not say which exception caused which. So the explanation says "because" only if
each caller passed the failure on at once. Otherwise it says "after", which claims only the order.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import Any, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.agents.session_causes import explain, listed
from foundation_lab.analytics.calls.call_trees import (
    add_inner_calls,
    by_parent,
    path_steps,
)
from foundation_lab.errors import DeadlinePassed, TimedOut
from foundation_lab.recording.calls.relays.wrappers import is_relay
from foundation_lab.recording.events import Events
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED
from foundation_lab.recording.sessions.table import failed_sessions
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.recording.traces.attributes import shown_calls
from foundation_lab.recording.traces.call_table import served_calls
from foundation_lab.recording.traces.failure_origins.failures import FAILED, inner_failures
from foundation_lab.recording.traces.failure_origins.timeouts import interrupted_calls
from foundation_lab.telemetry import events
from foundation_lab.telemetry.event import event_text
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.formatting import count_text, duration_text
from foundation_lab.units.instants import passed

Row = dict[str, Any]
Children = dict[int | None, list[Row]]

_OUTCOME_VERBS: Final = {
    "ok": "succeeded",
    None: "ended without a known failure",
    "error": "failed",
    "timeout": "timed out",
    "rejected": "was rejected",
    "cancelled": "was cancelled",
}
_GAVE_UP: Final = ("timeout", "cancelled")

_NOUNS: Final = {"connection": "pool", "load_shed": "load shedder", "transit": "connection to"}
"""The words for the kinds of calls whose names do not fit into a sentence."""


class Narrative(NamedTuple):
    """The explanation in sentences, and a text for each event that it rests on, by `sequence`."""

    text: str
    details: dict[int, str]


def explain_request(recording: Events, correlation_id: str) -> Narrative | None:
    """Explain the request with this id, if any. If several have it, prefer a failed one."""
    own = recording.calls.filter(pl.col("parent").is_null(), correlation_id=correlation_id)
    requests = own.filter(pl.col("sequence").is_in(recording._requests["sequence"].implode()))
    if requests.is_empty():
        still_open = recording.open_requests().filter(correlation_id=correlation_id)
        if len(still_open):
            return _explain_open(recording, still_open.row(0, named=True))
    if own.is_empty():
        return None
    ranked = (requests if len(requests) else own).sort(HAS_FAILED, "duration")
    return explain_call(recording, ranked["sequence"][-1])


def explain_call(recording: Events, sequence: int) -> Narrative:
    """Explain an outermost call, given the `sequence` of the event that ended it."""
    all_calls = served_calls(recording)
    outermost = all_calls.filter(sequence=sequence)
    correlation_id = outermost["correlation_id"][0]
    is_related = pl.col("correlation_id").eq_missing(pl.lit(correlation_id, pl.String))
    related = all_calls.filter(is_related)
    tree = add_inner_calls(outermost, related.filter(pl.col("sequence") != sequence))
    calls = shown_calls(recording, tree).with_columns(is_relay=is_relay(recording))
    request = calls.row(0, named=True)
    children = by_parent(calls.with_columns(pl.col("duration").fill_null(0)))

    chain = _without_relays(recording, _failure_chain(recording, calls, related))
    origin = chain[-1]
    failed = [call for call in calls[1:].to_dicts() if call["outcome"] in FAILED]
    context = (
        _breaker_opening(recording, origin)
        | _failed_sessions(recording, correlation_id)
        | _faults(recording, request, set(calls["service"]))
    )
    sentences = [
        _main_sentence(recording, chain),
        *_attempts(chain),
        *(_longest_step(recording, request, children) if _needs_time_breakdown(origin) else ()),
        *_other_failures(failed, chain),
        *context.values(),
    ]
    details = {call["sequence"]: _ending_text(call) for call in failed} | context
    return _account(sentences, details, sequence)


def _explain_open(recording: Events, request: Row) -> Narrative:
    """Explain a request that had not ended when the run did."""
    clock, end = recording.clock, float(recording._extent[1])
    correlation_id = request["correlation_id"]
    own = recording.lazy().filter(correlation_id=correlation_id).collect()
    span = {"correlation_id": correlation_id, "start": request["since"], "time": end}
    faults = _faults(recording, span, set(request["services"]))
    sentence = (
        f"The request of {request['client']}, begun at {clock.text(request['since'])}, was still "
        f"open at the end, after {duration_text(end - request['since'])}; its last event was "
        f"{event_text(request['last_event'])} at {clock.text(request['last_time'])}."
    )
    return _account([sentence, *faults.values()], faults, own["sequence"][-1])


def _account(sentences: list[str], details: dict[int, str], last_event: int) -> Narrative:
    """Return a `Narrative`. Its last event gets the whole text, because scripts show no caption."""
    texts = details | {last_event: " ".join(sentences)}
    texts = {sequence: without_secrets(text) for sequence, text in texts.items()}
    return Narrative(texts[last_event], texts)


# -- Where the failure began -----------------------------------------------------------------------


def _failure_chain(recording: Events, calls: pl.DataFrame, related: pl.DataFrame) -> list[Row]:
    """Return the request, its failed call, the failed call within that one, and so on.

    Each of them says whether it `passes_on` the error of the next. If the last one timed out, it
    has the call that it `awaited`, if that is known. Such a call may lie within one that never
    ended, so it is looked for in all `related` calls.
    """
    links = inner_failures(recording, calls)
    origins = interrupted_calls(recording, shown_calls(recording, related), links)
    links = links.join(origins, on="sequence", how="anti")
    awaited = {call["sequence"]: call for call in origins.to_dicts()}
    rows = calls.join(links, on="sequence", how="left", maintain_order="left").to_dicts()
    by_sequence = {call["sequence"]: call for call in rows}
    chain = rows[:1]
    while (inner := chain[-1]["inner"]) is not None:
        chain.append(by_sequence[inner] | {"duration": by_sequence[inner]["duration"] or 0})
    return [*chain[:-1], chain[-1] | {"awaited": awaited.get(chain[-1]["sequence"])}]


def _without_relays(recording: Events, chain: list[Row]) -> list[Row]:
    """End a chain at its origin. If that is outside it, the last call gets its `root`."""
    if recording.facts.files or len(chain) == 1 or chain[-1]["awaited"]:
        return chain
    last = recording.calls.filter(sequence=chain[-1]["sequence"]).row(0, named=True)
    services = [call["service"] for call in reversed(chain)]
    if last["root_service"] in services:
        return chain[: len(chain) - services.index(last["root_service"])]
    return [*chain[:-1], chain[-1] | {"root": (last["root_service"], last["root_error"])}]


def _needs_time_breakdown(call: Row) -> bool:
    """Return whether the reader will ask where the time went, rather than what failed."""
    return call["outcome"] in {"ok", None, *_GAVE_UP}


def _outlasts(call: Row, other: Row) -> bool:
    return passed(other["time"], call["time"])


# -- Sentences on the calls ------------------------------------------------------------------------


def _main_sentence(recording: Events, chain: list[Row]) -> str:
    """Return the sentence on how the request ended, and on the call in which its failure began."""
    request, origin = chain[0], chain[-1]
    preposition = "of" if request["kind"] == "client" else "to"
    text = f"The request {preposition} {request['service']} {_outcome_text(request)}"
    text += f" at {recording.clock.text(request['time'])}"
    if request["duration"]:
        text += f", {duration_text(request['duration'])} after it began"
    if "root" in origin:
        service, error = origin["root"]
        source = "whose origin is not recorded" if service is None else f"from '{service}'"
        return f"{text}, after {_name(origin)} passed on {error or 'a failure'} {source}."
    if origin is not request:
        link = "because" if all(call["passes_on"] for call in chain[:-1]) else "after"
        text += f", {link} {_ending_text(origin, known_error=request['error'])}"
    if reason := _field(recording, origin, "reason"):
        text += f" (reason: {str(reason).replace('_', ' ')})"
    if awaited := origin.get("awaited"):
        text += f" while waiting for {_name(awaited)}"
    elif origin is request and request["outcome"] not in {"ok", None}:
        text += "; none of its recorded calls explains that"
    return f"{text}."


def _attempts(chain: list[Row]) -> list[str]:
    repeated = [call for call in chain if (call["attempt"] or 0) > 1]
    texts = [f"attempt {call['attempt']} of '{call['service']}'" for call in repeated]
    return [f"That was {listed(texts)}."] if texts else []


def _longest_step(recording: Events, request: Row, children: Children) -> list[str]:
    """Return a sentence on the service with the largest part of the critical path."""
    if not request["duration"] or request["sequence"] not in children:
        return []
    steps: dict[str, list[Row]] = defaultdict(list)
    for step in path_steps(request, children):
        steps[_name(step)].append(step)
    spent = {name: sum(each["time"] - each["start"] for each in own) for name, own in steps.items()}
    if not spent:  # the clock of a trace may be too coarse for the duration
        return []
    name = max(spent, key=spent.__getitem__)
    text = f"The largest part of its time, {duration_text(spent[name])}, was spent"
    longest = max(steps[name], key=lambda step: step["duration"])
    wait = _field(recording, longest, "wait")
    if longest["is_relay"] and not wait:
        return [f"{text} between calls, as in a backoff, or in a call whose end is not recorded."]
    text += f" in {name}"
    if wait:
        text += f", where a call waited {duration_text(wait)} for its turn"
        text += ", longer than the request lasted" if passed(request["duration"], wait) else ""
    return [f"{text}."]


def _other_failures(failed: list[Row], chain: list[Row]) -> list[str]:
    """Return a sentence on the innermost failures that did not end the request."""
    described = {call["sequence"] for call in chain} | {call["parent"] for call in failed}
    others = Counter(
        f"{_name(call)} ({call['error'] or call['outcome']})"
        for call in failed
        if call["sequence"] not in described
        if call["error"] != DeadlinePassed.__name__  # it only follows from a timeout around it
    )
    texts = [f"{count_text(count, 'call')} of {name}" for name, count in others.items()]
    heading = "Failed within it" if len(chain) == 1 else "Also failed"
    return [f"{heading}: {listed(texts)}."] if texts else []


def _ending_text(call: Row, known_error: str | None = None) -> str:
    """Return how a call ended, such as "the backend 'db' failed with BackendError"."""
    error = "" if call["error"] == known_error else _error_text(call)
    verb = "rejected the call" if call["outcome"] == "rejected" else _OUTCOME_VERBS[call["outcome"]]
    after = f" after {duration_text(call['duration'])}" if call["outcome"] == "timeout" else ""
    return f"{_name(call)} {verb}{error}{after}"


def _outcome_text(request: Row) -> str:
    return _OUTCOME_VERBS[request["outcome"]] + _error_text(request)


def _error_text(call: Row) -> str:
    return "" if call["error"] in {None, TimedOut.__name__} else f" with {call['error']}"


def _name(call: Row) -> str:
    if call["operation"] and call["operation"] != call["service"]:
        return f"{call['service']} ({call['operation']})"
    noun = _NOUNS.get(call["kind"], call["kind"] or "service")
    return f"the {noun.replace('_', ' ')} '{call['service']}'"


def _field(recording: Events, call: Row, name: str) -> Any:
    """Return a field of the event that ended a simulated call; ``None`` if it has no such field."""
    if recording.facts.files:  # imported attributes may mean anything, and may be private
        return None
    event = recording.lazy().filter(sequence=call["sequence"]).select("event").collect().item()
    rows = recording.lazy_frame(StoredName(event)).filter(sequence=call["sequence"]).collect()
    return rows.row(0, named=True).get(name)


# -- Sentences on other events, by their sequence --------------------------------------------------


def _breaker_opening(recording: Events, call: Row) -> dict[int, str]:
    """Return why a breaker that rejected a call had last opened."""
    if (call["kind"], call["outcome"]) != (events.circuit_breaker.CALLS.name, "rejected"):
        return {}
    openings = recording.frame(events.circuit_breaker.StateChange).filter(
        pl.col("sequence") < call["sequence"], service_id=call["service"], to="open"
    )
    if openings.is_empty():
        return {}
    last = openings.row(-1, named=True)
    text = f"The breaker had opened at {recording.clock.text(last['time'])} ({last['reason']})"
    strikes = _strikes(recording, last["correlation_id"])
    if faults := [_fault_text(each) for each in strikes if each["sequence"] < last["sequence"]]:
        text += f", on a request that was struck by {listed(faults)}"
    return {last["sequence"]: f"{text}."}


def _failed_sessions(recording: Events, correlation_id: str | None) -> dict[int, str]:
    """Return the explanation of the last session of agents that failed within a request."""
    failed = failed_sessions(recording).filter(_has_id(correlation_id))
    return {each["sequence"]: explain(recording, each).text for each in failed.tail(1).to_dicts()}


def _faults(recording: Events, request: Row, services: set[str]) -> dict[int, str]:
    """Return the faults that struck a request, and others that were active during it."""
    strikes = _strikes(recording, request["correlation_id"])
    texts = {
        each["sequence"]: f"The request was struck by {_fault_text(each)}."
        for each in strikes
        if not _outlasts(each, request)
    }
    cleared = recording.frame(events.fault.Cleared).filter(pl.col("time") <= request["start"])
    active = recording.frame(events.fault.Injected).filter(
        pl.col("time") <= request["time"],
        ~pl.col("fault_id").is_in([*cleared["fault_id"], *(each["fault_id"] for each in strikes)]),
    )
    if not texts and request.get("outcome") in FAILED:
        # It may have failed before it reached the faulty service, for example in an exhausted pool.
        is_same_client = pl.col("client").eq_missing(request["client"]) & (
            pl.col("kind") != "consumer"
        )
        services = services | set(recording.calls.filter(is_same_client)["service"].unique())
    others = active.filter(pl.col("service").is_in(list(services))).to_dicts()
    if others:
        named = [
            f"{_fault_text(each)} (from {recording.clock.text(each['time'])})" for each in others
        ]
        texts[others[0]["sequence"]] = f"Active meanwhile, and perhaps related: {listed(named)}."
    return texts


def _strikes(recording: Events, correlation_id: str | None) -> list[Row]:
    """Return the first strike of each fault on a request."""
    own = recording.frame(events.fault.Struck).filter(_has_id(correlation_id))
    return own.unique("fault_id", keep="first", maintain_order=True).to_dicts()


def _has_id(correlation_id: str | None) -> pl.Expr:
    return pl.col("correlation_id") == pl.lit(correlation_id, pl.String)


def _fault_text(event: Row) -> str:
    return f"the fault {event['kind']} of {event['service']}"
