"""Learning from the traces of other tools, and the files of a learned model."""

import json

import polars as pl
import pytest
from typer.testing import CliRunner

from foundation_lab import Simulation, lab
from foundation_lab.cli import app
from foundation_lab.errors import InvalidFile, InvalidRecording
from foundation_lab.learning import model as models
from foundation_lab.scenario.load import load_scenario
from foundation_lab.scenario.yaml.document import read_yaml
from tests.learning.traced import World, working

INTERNAL, SERVER, CLIENT = 1, 2, 3
PLAIN = [("web", "home", SERVER, 0, 0, 30), ("cart", "get", SERVER, 1, 10, 20)]


def pairs(mapping):
    return [{"key": key, "value": {"stringValue": value}} for key, value in mapping.items()]


@pytest.fixture
def traces(tmp_path):
    """Return a function that writes 60 equal traces, a second apart, on two hosts in turn."""

    def write(spans):
        found = []
        for trace in range(60):
            zero = (1_700_000_000 + trace) * 10**9
            for number, (service, name, kind, parent, start, end, *more) in enumerate(spans, 1):
                span = {
                    "traceId": f"{trace + 1:032x}",
                    "spanId": f"{number:016x}",
                    "parentSpanId": f"{parent:016x}" if parent else "",
                    "name": name.format(trace),
                    "kind": kind,
                    "startTimeUnixNano": str(zero + start * 10**6),
                    "endTimeUnixNano": str(zero + end * 10**6),
                    "attributes": pairs(dict(*more)),
                }
                host = pairs({"service.name": service, "host.name": f"host{trace % 2}"})
                found.append({"resource": {"attributes": host}, "scopeSpans": [{"spans": [span]}]})
        path = tmp_path / "traces.json"
        path.write_text(json.dumps({"resourceSpans": found}))
        return path

    return write


def endpoints(path):
    return read_yaml(lab.learn(path, form="readable").text).data["services"]["web"]["backend"][
        "endpoints"
    ]


def test_spans_of_clients_give_the_network_and_services_without_spans(traces):
    spans = [
        ("web", "GET /cart/{}?page=1", SERVER, 0, 0, 50),
        ("web", "render", INTERNAL, 1, 1, 49),
        ("web", "POST", CLIENT, 2, 5, 25),
        ("cart", "shop.Cart/Get", SERVER, 3, 507, 523),  # its clock is half a second ahead
        ("web", "SELECT", CLIENT, 2, 25, 40, {"db.system": "postgresql"}),
    ]
    steps = [{"work": "5ms"}, {"delay": "4ms"}, "cart.Get", "postgresql.SELECT", {"work": "10ms"}]
    assert endpoints(traces(spans)) == {"GET_cart_id": steps}
    fit = lab.learn(traces(spans)).fit
    assert fit["p50_model"].to_list() == pytest.approx(fit["p50"].to_list())


def test_call_with_a_wrong_clock_is_moved_into_its_caller(traces):
    path = traces([PLAIN[0], ("cart", "get", SERVER, 1, -90, -80)])
    assert endpoints(path) == {"home": ["cart.get", {"work": "20ms"}]}


@pytest.mark.parametrize(
    "name", ["true", "work", "5s", "007", "0x1F", "a.b", "ö\nseed: 2 \x1b", "x" * 200]
)
def test_any_recorded_name_gives_a_valid_scenario(traces, name):
    model = lab.learn(traces([(name, name, SERVER, 0, 0, 30), (f"{name}!", name, SERVER, 1, 1, 9)]))
    assert model.fit["p50_model"].to_list() == pytest.approx([0.03, 0.008])
    assert len(model.scenario(variant="more_load").faults) == 1
    assert "\x1b" not in model.text + repr(model)


def test_rare_operations_become_one_endpoint(traces):
    found = endpoints(traces([("web", "page{}", SERVER, 0, 0, 30)]))
    assert list(found) == ["other_operations"]


def test_ids_in_the_names_of_many_operations_do_not_merge_different_routes(traces):
    spans = [("web", f"GET /{route}/k{{}}x", SERVER, 0, 0, 30) for route in ("order", "user")]
    assert sorted(endpoints(traces(spans))) == ["GET_order_id", "GET_user_id"]


def test_span_of_a_sidecar_holds_no_second_worker(traces):
    spans = [("web", "ingress", SERVER, 0, 0, 30), ("web", "home", SERVER, 1, 1, 29)]
    path = traces([*spans, ("cart", "get", SERVER, 2, 10, 20)])
    assert endpoints(path) == {"home": [{"work": "10ms"}, "cart.get", {"work": "10ms"}]}


def test_access_log_with_whole_seconds_shows_no_queue(tmp_path):
    line = '::1 - - [10/Oct/2024:13:00:{:02} +0000] "GET / HTTP/1.1" 200 9 "-" "curl" rt=0.{:03}\n'
    path = tmp_path / "access.log"
    path.write_text("".join(line.format(n // 20, 20 + n * 37 % 100) for n in range(600)))
    model = lab.learn(path)
    assert model.services["basis"].item() == "unknown"
    assert model.fit["p95_model"].item() == pytest.approx(model.fit["p95"].item(), rel=0.01)
    assert lab.run(model).frame("request.started")["time"].diff().max() < 0.5


@pytest.mark.parametrize(
    ("failed", "error_rate"), [(pl.lit(value=False), 0), (pl.col("duration") > 0.35, 0.25)]
)
def test_log_without_statuses_needs_declared_failures(failed, error_rate, tmp_path):
    path = tmp_path / "calls.csv"
    path.write_text("start,duration_s\n0,0.1\n1,0.4\n2,0.2\n3,0.3\n", encoding="utf-8")
    model = lab.learn(lab.read(path).with_failures(failed))
    assert model.fit["error_rate"].item() == error_rate
    with pytest.raises(InvalidRecording, match="with_failures"):
        lab.learn(path)
    with pytest.raises(InvalidRecording, match="with_failures"):
        lab.check(model, path)


def test_dataframe_is_learned_like_its_file(tmp_path):
    rows = pl.DataFrame({"start": range(4), "duration_s": 0.2, "status": [200, 200, 500, 200]})
    rows.write_csv(tmp_path / "calls.csv")
    fits = [lab.learn(each).fit["error_rate"].item() for each in (rows, tmp_path / "calls.csv")]
    assert fits == [0.25, 0.25]


def test_limits_of_size_are_reported(traces, monkeypatch):
    monkeypatch.setattr("foundation_lab.recording.traces.requests.MAX_SPANS", 50)
    monkeypatch.setattr(models, "_MAX_WORDS", 10)
    assert "Of 120 spans, the 50 of the busiest period" in repr(lab.learn(traces(PLAIN)))
    with pytest.raises(InvalidRecording, match="use the exact one"):
        lab.learn(traces(PLAIN), form="readable")


def test_wrong_arguments_are_refused():
    empty = Simulation().recording
    with pytest.raises(InvalidRecording, match="no calls"):
        lab.learn(empty)
    with pytest.raises(ValueError, match="'exact' or 'readable'"):
        lab.learn(empty, form="short")
    with pytest.raises(ValueError, match="for 1 in 10"):
        lab.learn(empty, sample_rate=10)


@pytest.mark.parametrize("name", ["shop.yaml", "shop.requests.parquet"])
def test_save_replaces_only_a_learned_model_and_only_by_force(traces, tmp_path, name):
    model, path = lab.learn(traces(PLAIN)), tmp_path / "shop.yaml"
    assert lab.run(model.save(path)).digest == lab.run(model).digest
    with pytest.raises(FileExistsError, match="force"):
        model.save(path)
    model.save(path, force=True)
    (tmp_path / name).write_text("mine")
    with pytest.raises(FileExistsError, match="will not be replaced"):
        model.save(path, force=True)
    assert (tmp_path / name).read_text() == "mine"


@pytest.mark.parametrize(
    ("column", "value", "message"),
    [
        ("steps", "[-1]", "corrupt"),
        ("steps", '[{"call": "db.get"}]', "call 'db.get', which is missing from 'calls'"),
        ("endpoint", "web.hom", "Unknown endpoint 'web.home'"),
        ("more", "", "table written by 'learn'"),
    ],
)
def test_damaged_table_is_refused(traces, tmp_path, column, value, message):
    path = lab.learn(traces(PLAIN)).save(tmp_path / "shop.yaml")
    table = tmp_path / "shop.requests.parquet"
    rows = pl.read_parquet(table.read_bytes())
    rows.with_columns(pl.lit(value).alias(column)).write_parquet(table)
    with pytest.raises(InvalidFile, match=message):
        load_scenario(path)


def test_command_saves_a_scenario_and_prints_its_fit(traces, tmp_path):
    command, path = ["learn", str(traces(PLAIN))], tmp_path / "shop.yaml"
    invoke = CliRunner().invoke
    lines = [
        each.split() for each in invoke(app, [*command, "--out", str(path)]).stdout.split("\n")
    ]
    assert ["web.home", "60", *["30", "ms"] * 6, *["0", "%"] * 2] in lines
    assert list(load_scenario(path).services) == ["web", "cart"]
    assert json.loads(invoke(app, [*command, "--json"]).stdout)["fit"][0]["requests"] == 60
    assert "Nothing was saved" in invoke(app, command).output
    assert invoke(app, [*command, "--sample-rate", "10"]).exit_code == 2


def test_names_lose_their_accents_and_stay_legible_in_comments(traces):
    text = lab.learn(traces([("café", "订单", SERVER, 0, 0, 30)])).text
    assert "  cafe:  # café\n" in text
    assert "  unnamed:  # 订单\n" in text


def test_replicas_of_an_entry_take_turns_in_the_recorded_requests_and_are_slowed_together():
    world = World(lambda visit: visit.serve("api", working(0.1), pod=visit.number % 2), count=8)
    model = world.learned()
    recorded = world.recording().calls.sort("start")["duration"]
    for variant, factor in ((None, 1), ("slow_api", 2)):
        served = lab.run(model, variant=variant, until=2).frame("server.finished")
        first = served.sort(pl.col("time") - pl.col("duration")).head(8)
        assert first["duration"].to_list() == pytest.approx((recorded * factor).to_list())
        assert set(first["service_id"]) == {"api-1", "api-2"}
    scaler = "services.scaler={kind: autoscaler, replicas: api, target: 0.5, maximum: 4}"
    scaled = model.scenario(
        variant="slow_api", overrides=[scaler, "services.api.backend.workers=2"]
    )
    assert [fault.service for fault in scaled.faults] == ["api"]
