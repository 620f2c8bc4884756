"""Two services in Node.js with OpenTelemetry's own SDK, from `collect` to a learned model.

The machine may be busy, so durations have only lower bounds.
"""

import os
import shutil
from pathlib import Path

import polars as pl
import pytest

from foundation_lab import lab
from tests import downloads

pytestmark = [
    pytest.mark.download,
    pytest.mark.timeout(300),  # the first test includes the installation
    pytest.mark.skipif(
        not (shutil.which("node") and shutil.which("npm")), reason="needs node and npm"
    ),
]

PACKAGES = (
    "@opentelemetry/api@1.9.1",
    "@opentelemetry/sdk-node@0.223.3",
    "@opentelemetry/instrumentation-http@0.223.3",
)
REQUESTS = 150

SHORTEST_ANSWER = 0.008
"""The stock waits for 10 ms, and a timer of Node.js counts whole milliseconds."""

VARIABLES = {
    "OTEL_NODE_RESOURCE_DETECTORS": "env,os,serviceinstance",  # others ask a cloud's metadata
    "OTEL_SERVICE_NAME": "shop",
    "OTEL_EXPORTER_OTLP_PROTOCOL": "http/json",  # the stock sends protobuf
    "OTEL_EXPORTER_OTLP_TIMEOUT": "60000",
    "OTEL_TRACES_SAMPLER": "parentbased_traceidratio",
    "OTEL_TRACES_SAMPLER_ARG": "0.1",
}


@pytest.fixture(scope="module")
def recording(tmp_path_factory):
    folder = tmp_path_factory.mktemp("node")
    downloads.npm(folder, *PACKAGES)
    program = shutil.copy(Path(__file__).with_name("shop.js"), folder)
    with pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.startswith("OTEL_")]:
            patch.delenv(name)
        for name, value in VARIABLES.items():
            patch.setenv(name, value)
        done = lab.collect(["node", program, str(REQUESTS)], out=folder / "shop", note=len)
    assert done.exit_code == 0
    return done.recording


def test_all_spans_arrive_despite_a_sampler_and_half_an_emoji(recording):
    counts = recording.calls.group_by("service", "kind", "operation", "outcome").len()
    assert sorted(counts.rows()) == [
        ("shop", "client", "GET", "ok", 2 * REQUESTS),
        ("shop", "server", "GET /carts/:id", "error", REQUESTS // 10),
        ("shop", "server", "GET /carts/:id", "ok", REQUESTS - REQUESTS // 10),
        ("stock", "server", "GET /items/:id", "ok", 2 * REQUESTS),
    ]
    assert len(recording.requests) == REQUESTS
    assert not recording.facts.unread
    assert not recording.facts.doubts


def test_attributes_are_kept_without_the_query_string(recording):
    calls = recording.with_attributes(recording.calls)
    greetings = calls.filter(kind="server")["greeting"]
    assert set(greetings.str.strip_chars_end("\ufffd")) == {"hi "}
    assert calls["url.full"].str.contains(r"/items/\d+$").sum() == 2 * REQUESTS
    assert "s3cret" not in str(calls.rows())


def test_learned_model_has_the_calls_and_the_failures_of_the_program(recording):
    model = lab.learn(recording)
    assert sorted(model.services["service"]) == ["shop", "stock"]
    calls = lab.run(model, seed=1).calls
    shop, stock = (calls.filter(service=name, kind="server") for name in ("shop", "stock"))
    assert len(shop) > REQUESTS / 2
    assert len(stock) / len(shop) == pytest.approx(2, abs=0.2)
    assert 0.02 < shop.select(pl.col("outcome") != "ok").to_series().mean() < 0.25
    assert set(stock["outcome"]) == {"ok"}
    assert stock["duration"].median() > SHORTEST_ANSWER
    assert shop["duration"].median() > 2 * SHORTEST_ANSWER
