"""Which spans beside a call of a model are the same call, or its requests; times are in ms."""

import polars as pl
import pytest

from foundation_lab.formats.agents.conventions import SpanRole, Usage
from foundation_lab.formats.agents.reparenting import reparent
from foundation_lab.formats.agents.trees import SpanNode

API = '{"url.full":"https://llm.test/v1/chat/completions"}'
POST = '{"http.method":"POST"}'


def span(start, end, outcome="ok", kind="client", part=None):
    return SpanNode(
        0, "trace", None, "app", kind, outcome, round(start * 1e6), round(end * 1e6), part
    )


def model(start=0, end=100, *, name="small", tracer="first", tokens=(), outcome="ok"):
    return span(
        start, end, outcome, part=SpanRole("model", name, usage=Usage(*tokens), tracer=(tracer,))
    )


def adopt(*spans, attributes=API):
    """Make some spans the children of one agent, and look for strays among them."""
    agent = span(-1000, 1000, kind="internal", part=SpanRole("agent", "clerk"))
    return reparent([agent, *(each.move_to(agent) for each in spans)], pl.Series([attributes]))


@pytest.mark.parametrize(
    ("request_span", "attributes", "is_adopted"),
    [
        ((-1, 101), API, True),
        ((-1.1, 100), API, False),
        ((0, 101.1), API, False),
        ((40, 50), API, True),
        ((40, 50, "ok", "internal"), API, False),
        ((0, 100), '{"url.full":"https://shop.test/cart","http.method":"POST"}', False),
        ((5, 95), POST, True),
        ((5, 94), POST, False),
        ((0, 100), '{"http.method":"GET"}', False),
        ((0, 100, "error"), API, False),
    ],
)
def test_request_during_a_call_is_its_attempt_by_its_address_or_its_length(
    request_span, attributes, is_adopted
):
    call, request = model(), span(*request_span)
    adopt(call, request, attributes=attributes)
    assert call.attempts() == [request] * is_adopted


def test_failed_call_may_end_with_a_failed_request():
    call, request = model(outcome="error"), span(0, 100, "error")
    assert adopt(call, request) == call.attempts() == [request]


def test_refused_attempts_join_the_answer_unless_they_overlap_another():
    call, answer = model(), span(20, 90)
    before, overlapping, after = (span(*each, "rejected") for each in ((0, 20), (15, 25), (90, 95)))
    adopt(call, answer, before, overlapping, after)
    assert call.attempts() == [before, answer, after]


def test_refused_attempt_belongs_to_the_call_that_began_closest_before_it():
    early, late, refused = model(0, 100), model(10, 200), span(11, 12, "rejected")
    answers = span(30, 100), span(40, 200)
    adopt(early, late, refused, *answers)
    assert (early.attempts(), late.attempts()) == ([answers[0]], [refused, answers[1]])


@pytest.mark.parametrize(
    ("inner", "is_same_call"),
    [
        ({}, True),
        ({"tracer": "first"}, False),
        ({"name": "acme/small-0302"}, True),
        ({"name": "model"}, True),
        ({"name": "small-mini"}, False),
        ({"outcome": "error"}, False),
        ({"start": 50}, False),
        ({"start": 50, "tokens": (7, 8, 0.5)}, True),
        ({"tokens": (7, 9)}, False),
    ],
)
def test_two_tracers_wrote_one_call_if_model_outcome_and_tokens_agree(inner, is_same_call):
    outer, other = (
        model(tokens=(7, 8)),
        model(**{"start": 5, "end": 95, "tracer": "second"} | inner),
    )
    adopt(outer, other)
    assert (other.parent is outer) == is_same_call


def test_request_belongs_to_the_inner_of_two_spans_of_a_call():
    outer, inner, request = model(), model(5, 95, tracer="second"), span(5, 95)
    adopt(outer, inner, request)
    assert (outer.children, inner.children, outer.parent.children) == ([inner], [request], [outer])
