"""A part of a server's answer is no basis for a verdict, but all its pages together are."""

import json

import pytest

from foundation_lab import formats, lab

T0 = 1_772_452_800


def times(n):
    return f"2026-03-02T12:00:0{n}.000Z", f"2026-03-02T12:00:0{n}.500Z"


def langsmith(n, cursor):
    run = {"id": f"r{n}", "parent_run_id": None, "run_type": "chain"}
    run |= zip(("start_time", "end_time"), times(n), strict=True)
    return {"runs": [run], "cursors": {"next": cursor, "prev": None}}


def phoenix(n, cursor):
    span = {"context": {"trace_id": f"t{n}", "span_id": f"s{n}"}, "name": "a", "status_code": "OK"}
    span |= zip(("start_time", "end_time"), times(n), strict=True)
    return {"data": [span], "next_cursor": cursor}


def langfuse(n, cursor):
    observation = {"id": f"o{n}", "traceId": f"t{n}", "parentObservationId": None}
    observation |= zip(("startTime", "endTime"), times(n), strict=True)
    return {"data": [observation], "meta": {"cursor": cursor} if cursor else {}}


def numbered_langfuse(n, _):
    meta = {"page": n + 1, "limit": 1, "totalItems": 2, "totalPages": 2}
    return langfuse(n, None) | {"meta": meta}


def elasticsearch(n, _):
    hit = {"_source": {"@timestamp": times(n)[0], "duration_ms": 500, "status": 200}}
    return {"took": 3, "hits": {"total": {"value": 2, "relation": "eq"}, "hits": [hit]}}


def clickhouse(n, _):
    meta = [{"name": name} for name in ("timestamp", "duration_ms", "status")]
    data = [[times(n)[0], 500, 200]]
    return {"meta": meta, "data": data, "rows": 1, "rows_before_limit_at_least": 2}


def cloudwatch(n, cursor):
    message = json.dumps({"duration_ms": 500, "status": 200})
    events = [{"timestamp": (T0 + n) * 1000, "message": message}]
    return {"events": events} | ({"nextToken": cursor} if cursor else {})


def xray(n, cursor):
    summary = {"Id": f"1-69a57b40-{n + 1:024x}", "StartTime": T0 + n, "Duration": 0.5}
    return {"TraceSummaries": [summary]} | ({"NextToken": cursor} if cursor else {})


@pytest.mark.parametrize(
    "page",
    [langsmith, phoenix, langfuse, numbered_langfuse, elasticsearch, clickhouse, cloudwatch, xray],
)
def test_first_page_has_no_verdict_but_all_pages_have(tmp_path, page):
    def passes(recording):
        return bool(lab.gate(recording, at_most={"p50": "1s"}))

    first, last, both = (tmp_path / f"{name}.json" for name in ("first", "last", "both"))
    texts = [json.dumps(page(0, "more")), json.dumps(page(1, None))]
    for path, text in zip((first, last, both), [*texts, "\n".join(texts)], strict=True):
        path.write_text(text, encoding="utf-8")

    with pytest.warns(formats.NotAllRead):
        part = formats.read(first)
    assert [caution.kind for caution in part.facts.cautions] == ["partial_answer"]
    assert not passes(part)
    assert passes(formats.read(first, unread="accept"))
    for whole in (
        formats.read(last, first),
        formats.read(first, last, workers=0),
        formats.read(both),
    ):
        assert (len(whole.requests), whole.facts.unread, whole.facts.cautions) == (2, (), ())


@pytest.mark.parametrize(
    "name", ["has_more", "hasMore", "next", "links.next", "meta.next_cursor", "pagination.next"]
)
def test_any_api_may_say_that_there_is_more(tmp_path, name):
    def read(more):
        key, _, inner = name.partition(".")
        rows = [{"timestamp": times(0)[0], "duration_ms": 500, "status": 200}]
        answer = {"data": rows, key: {inner: more} if inner else more}
        (path := tmp_path / "page.json").write_text(json.dumps(answer), encoding="utf-8")
        return formats.read(path)

    with pytest.warns(formats.NotAllRead):
        assert [caution.kind for caution in read(more=True).facts.cautions] == ["partial_answer"]
    assert read(more=False).facts.cautions == ()


def test_search_that_timed_out_has_no_verdict(tmp_path):
    pages = [elasticsearch(0, None), elasticsearch(1, None) | {"timed_out": True}]
    (path := tmp_path / "search.json").write_text(json.dumps(pages), encoding="utf-8")
    with pytest.warns(formats.NotAllRead):
        assert not lab.gate(formats.read(path), at_most={"p50": "1s"})


@pytest.mark.parametrize("name", ["previous", "cursors.prev", "links.prev", "meta.prev_cursor"])
def test_last_page_needs_the_first_if_it_refers_to_one(tmp_path, name):
    def page(n):
        key, _, inner = name.partition(".")
        rows = [{"timestamp": times(n)[0], "duration_ms": 500, "status": 200}]
        cursor = "earlier" if n else None
        answer = {"data": rows, key: {inner: cursor} if inner else cursor}
        (path := tmp_path / f"{n}.json").write_text(json.dumps(answer), encoding="utf-8")
        return path

    with pytest.warns(formats.NotAllRead):
        assert not lab.gate(formats.read(page(1)), at_most={"p50": "1s"})
    assert lab.gate(formats.read(page(1), page(0)), at_most={"p50": "1s"})
