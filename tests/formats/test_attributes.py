"""Which further fields an import keeps."""

import json

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.formats.attributes import (
    AttributeFilter,
    is_private,
    json_without_secrets,
    remove_query_strings,
)

PRIVATE = """client.address http.client_ip net.peer.ip network.peer.address net.sock.peer.addr
remote_addr remoteIp ClientAddr ClientHost c-ip clientip ip x_forwarded_for X-Real-IP user.email
http.request.header.cookie cs(Cookie) Authorization api_key x-api-key access_token password
JSESSIONID session_id remote_user db.connection_string client_secret authHeader db_pw token_value
http.request.header.x-envoy-external-address process.command_args process.command_line
process.args process.parent.args cmdline _CMDLINE sys.argv CommandLine process.env_vars
process.environment_variable.DB_LOGIN sun.java.command"""

ORDINARY = """service.version k8s.pod.name k8s.pod.ip cloud.region server.address net.peer.name
upstream_addr net.host.ip user_agent customer zip ship membership gen_ai.usage.input_tokens
llm.token_count.prompt time_to_first_token session.id author passenger cache_key peer.service
deployment.environment env command db.command process.executable.name"""


@pytest.mark.parametrize(("keys", "private"), [(PRIVATE, True), (ORDINARY, False)])
def test_names_of_addresses_cookies_and_credentials_are_private(keys, private):
    assert [key for key in keys.split() if is_private(key) != private] == []


CONTENT = """input.messages output.messages system_instructions prompt completion.0.content
tool.call.arguments tool.definitions retrieval.query.text memory.query.text memory.records
prompt.variable.name prompt.variable.count evaluation.explanation a_key.of_next_year"""

LABELS_AND_NUMBERS = """system provider.name operation.name request.model response.model response.id
response.finish_reasons agent.name agent.id conversation.id tool.name tool.call.id tool.type
prompt.name output.type usage.input_tokens usage.cache_read.input_tokens usage.cost
request.max_tokens request.temperature request.top_p request.choice.count request.seed
request.frequency_penalty response.time_to_first_chunk evaluation.score.value"""


@pytest.mark.parametrize("prefix", ["gen_ai.", "attributes.gen_ai."])
@pytest.mark.parametrize(("keys", "is_kept"), [(CONTENT, False), (LABELS_AND_NUMBERS, True)])
def test_only_labels_and_numbers_of_generative_ai_are_kept(prefix, keys, is_kept):
    assert [key for key in keys.split() if AttributeFilter().wants(prefix + key) != is_kept] == []


def test_unknown_keys_of_generative_ai_keep_their_numbers_and_flags(tmp_path):
    kept = {"gen_ai.agent.step": 3, "gen_ai.cache.hit": True}
    others = {"gen_ai.note": "private", "gen_ai.prompt.variable.age": 61}
    typed = {int: "intValue", bool: "boolValue", str: "stringValue"}

    def span(number, values):
        return {
            "traceId": f"{number:032x}",
            "spanId": f"{number:016x}",
            "name": "chat",
            "startTimeUnixNano": str(number * 10**9),
            "endTimeUnixNano": str(number * 10**9 + 1000),
            "attributes": [
                {"key": key, "value": {typed[type(value)]: value}} for key, value in values.items()
            ],
        }

    spans = [span(1, kept | others), span(2, kept | {"gen_ai.agent.step": "private"})]
    line = json.dumps({"resourceSpans": [{"scopeSpans": [{"spans": spans}]}]})
    (tmp_path / "spans.json").write_text(line, encoding="utf-8")
    stored = formats.read(tmp_path / "spans.json").frame("foundation.request.finished")[
        "attributes"
    ]
    assert [json.loads(text) for text in stored] == [kept, {"gen_ai.cache.hit": True}]

    chosen = AttributeFilter(drop=["gen_ai.cache.*"])
    assert chosen.of_mapping(kept | others) == {"gen_ai.agent.step": 3}
    assert [note.split(": ")[-1] for note in chosen.notes] == [
        "gen_ai.note, gen_ai.prompt.variable.age",
        "gen_ai.cache.hit",
    ]


def test_columns_are_left_out_by_name_or_by_their_values_and_the_notes_say_so():
    fields = {"pod": "a", "cookie": "x", "who": "ann@shop.test", "from": "::1", "zone": "b"}
    chosen = AttributeFilter(keep=["from", "typo"], drop=["z*"])
    kept = chosen.of_columns(
        pl.DataFrame({**fields, "version": "1.2.0.4", "from_page": "/a?key=1"})
    )
    assert json.loads(kept[0]) == {
        "pod": "a",
        "from": "::1",
        "version": "1.2.0.4",
        "from_page": "/a",
    }
    assert [note.split(": ")[-1] for note in chosen.notes] == [
        "pod, from, version, from_page",
        "cookie, who",
        "zone",
        "no further field is named 'typo'",
    ]


def test_frequent_query_strings_are_removed_early_and_rare_ones_are_left_for_later():
    objects = [{"url": f"/pay/{n}?key={n}", "sql": "a = ?"} for n in range(30)]
    objects += [{"url": 7}, {"rare": "/x?key=1"}]
    remove_query_strings(objects)
    assert objects[:30] == [{"url": f"/pay/{n}", "sql": "a = ?"} for n in range(30)]
    assert objects[30:] == [{"url": 7}, {"rare": "/x?key=1"}]


def test_json_stays_valid_when_a_secret_ends_at_a_quotation_mark():
    given = {"text": 'see "https://a.test/x?key=1" now', "list": ["password=abc"], "size": 2}
    cleaned = json_without_secrets(pl.Series([json.dumps(given)]))
    assert json.loads(cleaned[0]) == {
        "text": 'see "https://a.test/x" now',
        "list": ["password=***"],
        "size": 2,
    }


LINE = '198.51.100.7 - ann [02/Mar/2026:12:00:01 +0000] "GET /cart/7 HTTP/1.1" 200 612'


def attributes_of(tmp_path, name, lines, **options):
    path = tmp_path / name
    path.write_text("".join(f"{line}\n" for line in lines))
    recording = formats.read(path, **options)
    rows = recording.with_attributes().drop(*recording.calls.columns, "node")
    return [
        {key: value for key, value in row.items() if value} for row in rows.to_dicts()
    ], recording


def test_a_combined_log_keeps_its_user_agent_and_appended_labels(tmp_path):
    lines = [
        f'{LINE} "-" "curl/8 pod=fake" rt=0.250 urt="0.249" version=2.4 pod="a b" ip=198.51.100.7',
        f'{LINE} "/?x=1" "say \\"hi\\"" rt=0.250 urt="0.249" note="x pod=fake" pod=c service=other',
        f"{LINE} rt=0.250 version=-",
    ]
    rows, recording = attributes_of(tmp_path, "shop.log", lines)
    assert [row.pop("route") for row in rows] == ["GET /cart/{id}"] * 3
    assert rows == [
        {"user_agent": "curl/8 pod=fake", "version": "2.4", "pod": "a b"},
        {
            "user_agent": 'say \\"hi\\"',
            "note": "x pod=fake",
            "pod": "c",
            "attributes.service": "other",
        },
        {},
    ]
    assert recording.calls.select("service", "duration").unique().rows() == [("shop", 0.25)]
    assert "credentials (name them in keep_fields to keep them): ip\n" in recording.describe()
    assert "free text (name them in keep_fields to keep them): urt" in recording.describe()


@pytest.mark.parametrize("count", [2, 9000])  # long files are decoded in another way
def test_a_log_in_json_keeps_its_labels_and_a_stated_route(tmp_path, count):
    line = {
        "time": "2026-03-02T12:00:01Z",
        "path": "/u/ann",
        "route": "/u/:name",
        "status": 200,
        "duration_ms": 5,
        "bytes": 612,
        "shard": 3,
        "app": {"release": "2.4", "token": "hidden"},
        "request": {"headers": {"User-Agent": ["curl"], "X-Own-Key": ["hidden"]}},
    }
    rows, recording = attributes_of(tmp_path, "shop.jsonl", [json.dumps(line)] * count)
    labels = {"shard": 3, "app.release": "2.4", "request.headers.User-Agent": "curl"}
    assert rows == [{"route": "/u/:name", "http.route": "/u/:name", **labels}] * count
    assert "free text (name them in keep_fields to keep them): bytes, " in recording.describe()


@pytest.mark.parametrize(
    ("name", "lines"),
    [
        (
            "a.csv",
            ["time,duration_ms,path,zone,email,bytes", "2026-03-02 12:00:01,5,/a,b,a@b.test,7"],
        ),
        (
            "a.log",
            ["time=2026-03-02T12:00:01Z duration_ms=5 path=/a zone=b email=a@b.test bytes=7"] * 2,
        ),
    ],
)
def test_options_keep_or_drop_named_fields(tmp_path, name, lines):
    assert attributes_of(tmp_path, name, lines)[0][0] == {"route": "/a", "zone": "b"}
    rows, _ = attributes_of(tmp_path, name, lines, keep_fields="email,b*", drop_fields=["*"])
    assert rows[0] == {"route": "/a", "email": "a@b.test", "bytes": "7"}


def test_attributes_stay_with_their_rows_when_others_are_left_out(tmp_path):
    lines = ["time,duration_ms,status,zone", "1,5,200,a", "2,5,odd,b", "3,5,200,c", "4,5,200,a"]
    rows, _ = attributes_of(tmp_path, "a.csv", lines, unknown_outcome="skip")
    assert [row["zone"] for row in rows] == ["a", "c", "a"]


def test_lines_that_a_collector_wrapped_keep_its_labels(tmp_path):
    source = {"time": "2026-03-02T12:00:01Z", "kubernetes": {"pod_name": "web-1"}, "zone": "b"}
    lines = [json.dumps({**source, "log": text}) for text in (f"{LINE} 0.250", "cache is warm")]
    (row,), recording = attributes_of(tmp_path, "pods.jsonl", lines)
    assert (row["kubernetes.pod_name"], row["zone"]) == ("web-1", "b")
    assert json.loads(recording.frame("log.record")["attributes"][0])["zone"] == "b"


def test_private_fields_of_inner_objects_are_masked():
    given = {"login": {"password": "abc", "plan": "free"}, "hops": [{"ip": "198.51.100.7"}]}
    assert json.loads(json_without_secrets(pl.Series([json.dumps(given, separators=",:")]))[0]) == {
        "login": {"password": "***", "plan": "free"},
        "hops": [{"ip": "***"}],
    }


def test_addresses_in_a_column_of_clients_are_left_out_unless_it_is_named(tmp_path):
    lines = ["start,duration_s,client,via", "1,0.2,198.51.100.7,for=198.51.100.7"]
    rows, recording = attributes_of(tmp_path, "shop.csv", lines)
    assert (rows, recording.calls["client"].to_list()) == ([{}], ["shop"])
    assert "(name them in keep_fields to keep them): client, via" in str(recording)
    for options in ({"client": "client"}, {"keep_fields": "client"}):
        named = formats.read_calls(tmp_path / "shop.csv", **options)
        assert named.calls["client"].to_list() == ["198.51.100.7"]


@pytest.mark.parametrize("suffix", ["csv", "parquet", "ndjson", "log"])
@pytest.mark.parametrize("prefix", ["", "attributes."])
@pytest.mark.parametrize("are_spans", [False, True])
def test_unknown_gen_ai_column_is_kept_only_if_numeric(tmp_path, suffix, prefix, are_spans):
    fields = {"request.n": 3, "cached": True, "prompt.pin": 4711, "dropped": 5, "note": "7"}
    rows = [
        {"time": 1_772_323_200 + row, "duration_ms": 20, "service": "chat", "status": 200}
        | ({"trace_id": f"{row + 1:032x}", "span_id": f"a{row:015x}"} if are_spans else {})
        | {f"{prefix}gen_ai.{key}": value for key, value in fields.items()}
        for row in range(500)
    ]
    rows[301][f"{prefix}gen_ai.note"] = "confidential"
    path = tmp_path / f"calls.{suffix}"
    if suffix == "log":
        lines = (" ".join(f"{key}={value}" for key, value in row.items()) for row in rows)
        path.write_text("\n".join(lines) + "\n", encoding="utf-8")
    else:
        getattr(pl.DataFrame(rows), f"write_{suffix}")(path)
    run = formats.read(path, drop_fields=["*.dropped"])
    stored = json.loads(run.frame("request.finished")["attributes"][301])
    kept = {key.removeprefix(prefix): str(value).lower() for key, value in stored.items()}
    assert kept == {"gen_ai.request.n": "3", "gen_ai.cached": "true"}
