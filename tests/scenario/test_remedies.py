"""Messages about scenario files come in one list, and their remedies work as written."""

from __future__ import annotations

import re
import shlex

import pytest

from foundation_lab import lab
from tests.scenario.small import problems, small

OUTAGE = "{kind: outage, service: db, start: 1}"
BREAKER = "services.payments={kind: circuit_breaker}"


def test_override_begins_a_list_and_appends_to_it() -> None:
    scenario = small(f"faults[0]={OUTAGE}", f"faults[1]={OUTAGE}", "faults[1].start=2")
    assert [fault.start for fault in scenario.faults] == [1, 2]


@pytest.mark.parametrize(
    ("path", "value"),
    [
        ("faults.0", OUTAGE),
        ("faults[3]", OUTAGE),
        ("nodes.east[0]", "db"),
        ("budgets.sdk.kind", "quota"),
        ("services.db.discipline.kind", "lifo"),
    ],
)
def test_override_in_a_hint_works(path: str, value: str) -> None:
    (problem,) = problems(f"{path}={value}")
    (remedy,) = shlex.split(problem.hint.partition("--set ")[2])
    assert small(remedy.replace("…", value)) != small()


@pytest.mark.parametrize(
    ("path", "text", "meant"),
    [
        ("services.db.error_rate", "0.5%", 0.005),
        ("services.db.error_rate", "70 %", 0.7),
        ("workloads.web.arrivals.rate", "100/s", 100),
        ("workloads.web.arrivals.rate", "120/min", 2),
        ("workloads.web.arrivals.rate", "30 rpm", 0.5),
        ("workloads.web.arrivals.rate", "7 requests per second", 7),
    ],
)
def test_percentage_and_rate_with_a_unit_are_read(path: str, text: str, meant: float) -> None:
    assert small(f"{path}={text}") == small(f"{path}={meant}")


@pytest.mark.parametrize(
    "override",
    [
        "services.db.error_rate=170%",
        "services.db.error_rate=5/s",
        "workloads.web.arrivals.rate=5/x",
    ],
)
def test_text_that_is_not_a_share_or_a_rate_is_refused(override: str) -> None:
    (problem,) = problems(override)
    assert problem.message.startswith("Expected")


def test_target_of_an_autoscaler_may_be_a_percentage() -> None:
    backend = "{kind: backend, concurrency: 2, service_time: 1}"
    replicas = f"services.db={{kind: replica_set, backend: {backend}}}"
    scaler = "services.scaler={kind: autoscaler, replicas: db, maximum: 4, target: %s}"
    assert small(replicas, scaler % "70%") == small(replicas, scaler % 0.7)


def test_distribution_in_place_of_a_step_is_to_be_wrapped_in_work() -> None:
    server = "services.db={kind: server, endpoints: {read: [%s]}}"
    distribution = "{kind: lognormal, median: 10ms, sigma: 0.5}"
    (problem,) = problems(server % distribution)
    assert problem.hint.startswith("wrap it in `work:`")
    assert small(server % f"{{work: {distribution}}}")


def test_key_of_another_kind_names_that_kind() -> None:
    lognormal = "{kind: lognormal, median: 10ms, sigma: 1, p99: 80ms}"
    (problem,) = problems(f"services.db.service_time={lognormal}")
    assert problem.hint == "use 'kind: quantiles', which accepts this key, or remove it"


@pytest.mark.parametrize(
    ("override", "hint"),
    [
        ("services.db.timeout=1s", "add a separate entry with 'kind: timeout'"),
        ("services.db.latency=1s", "remove it"),
        ("services.db.service_time={kind: exponential, mean: 1, p99.9: 5}", "use 'kind: quant"),
        ("services.db.service_time={kind: exponential, mean: 1, p97: 5}", "use 'kind: quant"),
        ("workloads.web.arrivals.peak=9", "change the kind to diurnal"),
    ],
)
def test_another_kind_is_suggested_only_if_it_does_the_same_job(override: str, hint: str) -> None:
    (problem,) = problems(override)
    assert problem.hint.startswith(hint)


def test_index_beyond_a_list_names_the_one_that_appends() -> None:
    (problem,) = problems(f"faults[0]={OUTAGE}", f"faults[5]={OUTAGE}")
    assert problem.hint.endswith('use --set "faults[1]=…"')


@pytest.mark.parametrize(
    ("path", "text", "meant"),
    [
        ("services.db.concurrency", "2k", 2000),
        ("workloads.web.call", "db", "[db]"),
    ],
)
def test_value_in_a_hint_means_what_was_written(path: str, text: str, meant: object) -> None:
    (problem,) = problems(f"{path}={text}")
    (value,) = re.findall(r"write (?:it as a list: )?(\S+)", problem.hint)
    assert small(f"{path}={value}") == small(f"{path}={meant}")


@pytest.mark.parametrize(
    "service",
    [
        "{kind: circuit_breaker}",
        "{kind: load_balancer, hosts: [db, spare]}",
    ],
)
@pytest.mark.parametrize("replicas", [[], ["services.db.replicas=2"]], ids=["one", "set"])
def test_refused_fault_names_a_target_that_supports_it(service: str, replicas: list[str]) -> None:
    call = "[payments, db]" if "breaker" in service else "[payments]"
    system = [f"services.payments={service}", f"workloads.web.call={call}", *replicas]
    system.append("services.spare={kind: backend, service_time: 1}")
    fault = "faults[0]={kind: slow_down, factor: 3, start: 1, %s}"
    (problem,) = problems(*system, fault % "service: payments")
    assert small(*system, fault % problem.message.split("'")[-2]).faults


def test_fault_may_target_an_autoscaled_set() -> None:
    scaler = "services.scaler={kind: autoscaler, replicas: db, target: 0.5}"
    fault = "faults[0]={kind: outage, service: db, start: 1}"
    assert small("services.db.replicas=1", scaler, fault).faults


def test_fault_on_a_node_needs_replicas_at_the_start() -> None:
    pods = "services.db={kind: replica_set, replicas: 0, backend: {kind: backend, service_time: 1}}"
    fault = "faults[0]={kind: outage, node: lab, start: 1}"
    assert "replicas to at least 1" in problems(pods, fault)[0].message
    assert small(pods, fault, "services.db.replicas=1").faults


def test_cache_can_be_in_a_call_twice_only_without_single_flight() -> None:
    twice = ["services.front={kind: cache, ttl: 1}", "workloads.web.call=[front, front, db]"]
    assert [problem.path for problem in problems(*twice)] == ["workloads.web.call[1]"]
    assert small(*twice, "services.front.single_flight=false")


def test_autoscaler_without_policies_keeps_its_replicas() -> None:
    pods = "services.db={kind: replica_set, backend: {kind: backend, service_time: 1}}"
    scaler = "services.hpa={kind: autoscaler, replicas: db, target: 0.5, sync_period: 2}"
    never = "services.hpa.scale_up={policies: []}"
    assert lab.aggregate(small(pods, scaler)).counts.get("foundation.replica.scaled")
    assert not lab.aggregate(small(pods, scaler, never)).counts.get("foundation.replica.scaled")


@pytest.mark.parametrize("last", [1.1, 1234.567891])
def test_period_that_a_message_names_is_long_enough(last: float) -> None:
    rows = f"rows: [[0.037, a], [{last}, b]]"
    web = f"workloads.web={{kind: trace_replay, call: [db], repeat: 2, period: 1, {rows}}}"
    (period,) = re.findall(r"\((\S+) s\)", problems(web)[0].message)
    scenario = small(web, f"workloads.web.period={period}", "horizon=1h")
    assert lab.aggregate(scenario).counts["foundation.request.started"] == 4


@pytest.mark.parametrize("rest", ["shop.cached", "shop.outer", "balancer", "spare, db"])
def test_cache_that_a_server_behind_it_calls_again_is_refused(rest: str) -> None:
    endpoints = "{cached: {call: [front, db]}, outer: {call: shop.cached}, plain: {call: db}}"
    system = [
        "services.front={kind: cache, ttl: 1}",
        f"services.shop={{kind: server, endpoints: {endpoints}}}",
        "services.balancer={kind: load_balancer, hosts: [shop.cached]}",
        "services.spare={kind: fallback, ask: shop.cached}",
    ]
    (problem,) = problems(*system, f"workloads.web.call=[front, {rest}]")
    assert "'shop.cached' calls back into cache 'front'" in problem.message
    assert small(*system, f"workloads.web.call=[{rest}]")
    assert small(*system, "workloads.web.call=[front, shop.plain]")


def test_unknown_kind_of_schedule_names_the_arrivals_that_suit_it() -> None:
    (problem,) = problems("workloads.web.arrivals.kind=cron")
    assert {"spikes", "on_off", "timestamps"} <= set(problem.known)


@pytest.mark.parametrize("section", ["services", "workloads", "nodes", "faults", "agents"])
@pytest.mark.parametrize("value", ["3", "[[db]]"])
def test_malformed_section_causes_no_messages_about_others(section: str, value: str) -> None:
    (problem,) = problems(f"{section}={value}")
    assert problem.path.startswith(section)


@pytest.mark.parametrize(
    ("override", "suggested"),
    [
        ("duration=5", "'horizon'"),
        ("services.db.workers=2", "'concurrency'"),
        ("services.again={kind: retry, retries: 2}", "'max_attempts'"),
        ("faults[0]={kind: outage, service: db, start: 1, end: 2}", "'duration'"),
        ("services.db={type: backend}", "'type' to 'kind'"),
        ("services.db.concurrency=2-8", "2..8"),
        ("concurrency=8", "services.db.concurrency"),
        ("db.concurrency=8", "services.db.concurrency"),
        ("web.arrivals.rate=8", "workloads.web.arrivals.rate"),
    ],
)
def test_plausible_guess_gets_the_valid_form(override: str, suggested: str) -> None:
    (problem,) = problems(override)
    assert suggested in problem.hint


def test_number_in_place_of_a_mapping_lists_the_kinds() -> None:
    assert "poisson" in problems("workloads.web.arrivals=20")[0].known


@pytest.mark.parametrize("key", ["retries", "end", "duration"])
def test_synonym_is_not_suggested_where_it_is_invalid(key: str) -> None:
    assert problems(f"services.db.{key}=2")[0].hint == problems("services.db.zzz=2")[0].hint


def test_full_path_is_suggested_only_for_an_unambiguous_top_level_key() -> None:
    spare = "services.spare={kind: backend, service_time: 1, concurrency: 1}"
    assert "services." not in problems(spare, "concurrency=8")[0].hint
    assert "web.arrivals" not in problems("workloads.arrivals.rate=8")[0].hint
