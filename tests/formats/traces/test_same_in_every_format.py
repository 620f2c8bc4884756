"""The same spans give the same calls and the same answer in every format. Seed 1."""

import random

import pytest
from polars.testing import assert_frame_equal

from foundation_lab import lab
from foundation_lab.recording.in_code import Code
from foundation_lab.recording.traces.attribute_names import key_in
from foundation_lab.reporting.views.filters import filters_of
from tests.formats import span_writers as write

WRITERS = (
    write.tempo, write.console, write.indented_console, write.flattened_console, write.clickhouse,
    write.clickhouse_csv, write.clickhouse_parquet, write.grafana, write.jaeger, write.zipkin,
    write.elastic, write.xray,
)  # fmt: skip
CONSOLES = (write.console, write.indented_console, write.flattened_console)


def shop(*, has_links):
    """Return traces in which the database is slow from 40 s, and the mailer stalls from 120 s."""
    dice, spans, now, free = random.Random(1), write.Spans(), 0, 0
    database = {"db.system": "postgresql", "url.full": "http://db/?password=hunter2"}
    queue = {"messaging.destination.name": "mails"}
    while (now := now + dice.expovariate(2)) < 200:
        end = now + dice.uniform(0.04, 0.06) * (8 if 40 < now < 70 else 1)
        status = {"http.status_code": "504" if dice.random() < 0.01 else "200"}
        request = spans.add("shop", "POST /buy", "server", (now, end + 0.01), tags=status)
        spans.add("shop", "SELECT", "client", (now + 0.01, end), request, tags=database)
        sent = spans.add("shop", "send", "producer", (end, end + 0.002), request, tags=queue)
        start = max(free, 145 if 120 < end < 145 else end + 0.02)
        free, failed = start + dice.uniform(0.02, 0.04), dice.random() < 0.01
        source = {"links": [sent]} if has_links else {"parent": sent}
        spans.add("mailer", "mail", "consumer", (start, free), failed=failed, tags=queue, **source)
    return spans


@pytest.fixture(scope="module")
def as_otlp(tmp_path_factory):
    made = {each: shop(has_links=each) for each in (True, False)}
    read = {each: spans.read(tmp_path_factory.mktemp("otlp")) for each, spans in made.items()}
    return {each: (made[each], read[each], str(lab.investigate(read[each]))) for each in made}


@pytest.mark.parametrize("writer", WRITERS)
@pytest.mark.grid
def test_format_gives_the_calls_and_the_answer_of_otlp(as_otlp, writer, tmp_path):
    spans, expected, answer = as_otlp[writer is not write.zipkin]  # Zipkin has no links
    recording = spans.read(tmp_path, writer)
    # X-Ray has its own ids and errors, always names a peer, and knows no producers.
    own = ["correlation_id", "error", "peer.service", "kind"] * (writer is write.xray)
    got, wanted = (
        each.with_attributes(each.calls).drop(*own, "resource.schema_url", strict=False)
        for each in (recording, expected)
    )
    got = got.select(name for name in got.columns if not key_in(name))
    if writer in CONSOLES:
        assert got["correlation_id"].str.starts_with("0x").all()
        got = got.with_columns(got["correlation_id"].str.strip_prefix("0x"))
    assert_frame_equal(got, wanted, check_column_order=False, check_dtypes=False)
    assert "postgresql" in answer
    assert "messages for mailer were late" in answer
    assert str(lab.investigate(recording)) == answer


def one_span(**tags):
    spans = write.Spans()
    spans.add("shop", "GET", "server", (0.1, 0.35), tags=tags)
    return spans


@pytest.mark.parametrize("name", ["tenant", "attributes.tenant"])
@pytest.mark.parametrize("writer", [write.console, write.flattened_console])
def test_attribute_is_dropped_by_its_key_or_its_heading(writer, name, tmp_path):
    spans = one_span(tenant="acme", password="hunter2", plan="gold")
    (text,) = spans.read(tmp_path, writer, drop_fields=[name]).frame("request.finished")[
        "attributes"
    ]
    assert [word in text for word in ("acme", "hunter2", "gold")] == [False, False, True]


def test_attributes_are_dropped_by_the_name_of_their_object(tmp_path):
    recording = one_span(tenant="acme").read(tmp_path, write.console, drop_fields="attributes")
    assert "acme" not in recording.with_attributes().row(0)


HEADINGS = [
    (write.console, "attributes"),
    (write.flattened_console, "attributes"),
    (write.clickhouse, "SpanAttributes"),
]


@pytest.mark.parametrize(("writer", "above"), HEADINGS)
def test_attribute_is_kept_by_its_heading(writer, above, tmp_path):
    spans = one_span(cookie="crumb", plan="gold", kind="new")
    recording = spans.read(tmp_path, writer, keep_fields=f"{above}.*")
    (text,) = recording.frame("request.finished")["attributes"]
    assert text.count(f'"{above}.plan":"gold"') == text.count('"plan":"gold"') == 1
    assert recording.with_attributes()[f"{above}.cookie", f"{above}.kind"].row(0) == (
        "crumb",
        "new",
    )


@pytest.mark.parametrize(("writer", "above"), HEADINGS)
def test_attribute_has_two_names_and_answers_use_one(writer, above, tmp_path):
    dice, spans = random.Random(1), write.Spans()
    for now in range(600):
        tenant = dice.choice("abc")
        took = dice.uniform(0.04, 0.06) * (8 if now > 400 and tenant == "a" else 1)
        spans.add("shop", "GET", "server", (now, now + took), tags={"tenant": tenant})
    recording, heading = spans.read(tmp_path, writer), f"{above}.tenant"
    sides = recording.between(0, 400), recording.between(400, 600)
    for by in (None, heading, "tenant"):
        changes = lab.compare(*sides, by=by)
        assert [each.conditions for each in changes.regressions] == [{by or heading: "a"}]
    for shown in (
        recording,
        lab.investigate(recording),
        filters_of(recording, recording.requests, Code("recording")),
    ):
        assert "tenant" in str(shown)
        assert heading not in str(shown)


def test_damaged_cell_is_named(tmp_path):
    with pytest.warns(UserWarning, match="line 2: the span's attributes"):
        one_span(a="b").read(tmp_path, lambda s: write.clickhouse_csv(s).replace("'b'}", "'b"))


def test_links_count_even_if_no_span_has_a_parent(tmp_path):
    spans = one_span()
    spans.add("mailer", "mail", "consumer", (1, 1.35), links=spans)
    assert spans.read(tmp_path, write.console).work("messages")["duration"].to_list() == [1]
