"""Which further fields an import keeps."""

import json

import polars as pl
import pytest

from foundation_lab.formats.attributes import AttributeFilter, is_private, json_without_secrets

PRIVATE = """client.address http.client_ip net.peer.ip network.peer.address net.sock.peer.addr
remote_addr remoteIp ClientAddr ClientHost c-ip clientip ip x_forwarded_for X-Real-IP user.email
http.request.header.cookie cs(Cookie) Authorization api_key x-api-key access_token password
JSESSIONID session_id remote_user db.connection_string client_secret"""

ORDINARY = """service.version k8s.pod.name k8s.pod.ip cloud.region server.address net.peer.name
upstream_addr net.host.ip user_agent customer zip ship membership gen_ai.usage.input_tokens
llm.token_count.prompt time_to_first_token session.id author passenger cache_key peer.service"""


@pytest.mark.parametrize(("keys", "private"), [(PRIVATE, True), (ORDINARY, False)])
def test_names_of_addresses_cookies_and_credentials_are_private(keys, private):
    assert [key for key in keys.split() if is_private(key) != private] == []


def test_columns_are_left_out_by_name_or_by_their_values_and_the_notes_say_so():
    fields = {"pod": "a", "cookie": "x", "who": "ann@shop.test", "from": "::1", "zone": "b"}
    chosen = AttributeFilter(keep=["from", "typo"], drop=["z*"])
    kept = chosen.of_columns(pl.DataFrame({**fields, "version": "1.2.0.4", "ref": "/a?key=1"}))
    assert json.loads(kept[0]) == {"pod": "a", "from": "::1", "version": "1.2.0.4", "ref": "/a"}
    assert [note.split(": ")[-1] for note in chosen.notes] == [
        "pod, from, version, ref",
        "cookie, who",
        "zone",
        "no further field is named 'typo'",
    ]


def test_json_stays_valid_when_a_secret_ends_at_a_quotation_mark():
    given = {"text": 'see "https://a.test/x?key=1" now', "list": ["password=abc"], "size": 2}
    cleaned = json_without_secrets(pl.Series([json.dumps(given)]))
    assert json.loads(cleaned[0]) == {
        "text": 'see "https://a.test/x" now',
        "list": ["password=***"],
        "size": 2,
    }
