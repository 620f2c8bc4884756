"""Backtests on a real Prometheus."""

import json
import time
from datetime import UTC, datetime
from urllib.parse import parse_qs, urlsplit

import pytest
from typer.testing import CliRunner

from foundation_lab.alerting import AlertRule, RecordingRule, RuleGroup, backtest, rule_file
from foundation_lab.cli.app import app
from foundation_lab.errors import InvalidFile
from tests.formats.servers.programs import CLIENT, front, passed_on, prometheus, wait_for

START = int(time.time()) // 3600 * 3600 - 3 * 3600
PERIOD = {"last": "1h", "end": datetime.fromtimestamp(START + 3600, UTC)}
SECONDS = range(-1800, 3600, 15)
WORDS = ("s3cret", "hunter2")
FULL = AlertRule("Full", "depth > 100", for_="2m")

# The tick's own time is the only input, so the server's alerts do not depend on a scrape.
DEPLOYED = RuleGroup(
    "deployed",
    [
        RecordingRule("saw", "vector(time() % 0.7)"),
        AlertRule("High", "saw > 0.3", for_=0.2),
        AlertRule("Mean", "avg_over_time(saw[500ms]) > 0.33"),
    ],
    interval=0.2,
)


def depth(at):
    return 500 if -600 <= at < 300 or 1200 <= at < 1800 else 200 if 2400 <= at < 2700 else 3


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    samples = [("depth", depth(at), START + at) for at in SECONDS]
    samples += [("spike", int(at in (600, 930)), START + at) for at in SECONDS]
    samples += [('owner{team="a"}', 1, START + at) for at in SECONDS]
    samples += [('owner{team="b"}', 1, START + 1500)]
    samples += [(f'probe{{target="https://me:{word}@shop/"}}', 0, START + 60) for word in WORDS]
    folder, limit = tmp_path_factory.mktemp("server"), "--query.max-samples=100"
    # lab: allow-sleep waits for a real server
    with prometheus(folder, samples, limit, groups=[DEPLOYED.as_file()]) as url:
        yield url


def fired(history):
    return history.episodes.drop_nulls("firing_at").select("firing_at", "resolved_at").rows()


def of(server, *rules, interval=60, **period):
    return backtest(server, [RuleGroup("new", rules, interval)], **(period or PERIOD))


@pytest.mark.server
def test_deployed_group_is_evaluated_at_the_ticks_of_the_server(server):
    def firing_ticks(name, end):
        query = {"query": f'ALERTS{{alertname="{name}",alertstate="firing"}}[2s]', "time": end}
        found = CLIENT.get(f"{server}/api/v1/query", params=query).json()["data"]["result"]
        return [at for series in found for at, _ in series["values"]]

    # lab: allow-sleep waits for a real server
    wait_for(lambda: firing_ticks("High", time.time() - 3))
    end = round(time.time() - 0.5, 3)
    history = backtest(server, [DEPLOYED], last=2, end=datetime.fromtimestamp(end, UTC))
    if not (ticks := firing_ticks("High", end)):
        pytest.skip("the machine is so busy that the server missed its evaluations")
    start = history.clock.start.timestamp()
    changes = [each.time + start for each in history.steps if each.time]
    assert changes
    for change in changes:  # a busy server begins an evaluation late, and states that time
        assert (change - ticks[0] + 0.001) % 0.2 < 0.05
    assert not history.borderline


@pytest.mark.server
def test_alerts_of_the_period_are_found_whatever_the_limit(server):
    history = of(server, FULL, interval=15)
    assert fired(history) == [(0, 300), (1320, 1800), (2520, 2700)]
    assert history.failures == (
        "alerts that fired before the period are shown from its start (in 'Full')",
    )
    assert history.server.startswith("Prometheus ")
    assert not history.borderline


@pytest.mark.server
def test_group_without_an_interval_has_that_of_the_server(server):
    history = of(server, AlertRule("Full", "depth > 100", for_=10), interval=None)
    assert fired(history)[1] == (1230, 1800)


@pytest.mark.parametrize(
    ("own", "direct"),
    [
        ("min_over_time(twice[10m]) > 900", "min_over_time((2 * depth)[10m:1m]) > 900"),
        ("max_over_time((twice + depth)[9m:2m]) > 700", "max_over_time((3 * depth)[9m:2m]) > 700"),
        ("twice > scalar(depth @ end()) + 300", "depth > 300"),
        ("count_over_time(twice[20m]) > 15", "count_over_time(depth[20m:1m]) > 15"),
    ],
)
@pytest.mark.server
def test_new_recording_rule_gives_what_its_expression_gives(server, own, direct):
    history = of(server, RecordingRule("twice", "2 * depth"), AlertRule("A", own))
    assert fired(history) == fired(of(server, AlertRule("A", direct)))
    assert fired(history)[0][0] == 0


@pytest.mark.server
def test_alert_that_depends_on_the_phase_is_borderline(server):
    history = of(server, FULL, AlertRule("Spike", "spike > 0"))
    assert history.borderline == {"Spike#1"}
    assert "rule 'Spike' is borderline" in history.failures[0]


@pytest.mark.server
def test_time_before_the_data_raises_no_alert(server):
    history = of(server, AlertRule("Gone", "absent(depth)"), last="1d", end=PERIOD["end"])
    assert not fired(history)
    begin = datetime.fromtimestamp(START + SECONDS[0], UTC)
    assert f"data begin only at {begin:%Y-%m-%d %H:%M:%S}" in history.failures[0]
    with pytest.raises(InvalidFile, match="has no samples"):
        of(server, FULL, last="1h", end=datetime.fromtimestamp(START - 7200, UTC))


@pytest.mark.server
def test_error_at_some_ticks_leaves_the_others_and_names_the_expression(server):
    history = of(server, AlertRule("Owned", "depth * on () group_left () owner > 300"))
    assert fired(history) == [(0, 300), (1200, 1860)]  # it keeps its state while it fails
    assert "the server refused depth * on () group_left () owner > 300" in history.failures[0]
    assert not history.uncertain


@pytest.mark.server
def test_rules_are_uncertain_if_the_search_for_errors_stops(server, tmp_path, monkeypatch):
    monkeypatch.setattr("foundation_lab.formats.servers.prometheus._SEARCHES", 1)
    rules = [
        RecordingRule("owned", "depth * on () group_left () owner"),
        AlertRule("Owned", "owned > 300"),
        AlertRule("Any", 'ALERTS{alertname="Owned"}'),
        FULL,
    ]
    assert of(server, *rules).uncertain == {"Owned", "Any"}
    assert "part of the time range: Any, Owned." in alerts(server, tmp_path, rules=rules)


@pytest.mark.server
def test_login_page_in_place_of_results_is_an_error(server):
    def expired(request):
        is_rule = "100" in parse_qs(urlsplit(request.path).query).get("query", [""])[0]
        return (200, b"<html>") if is_rule else passed_on(server, request.path)

    with front(expired) as (url, _), pytest.raises(OSError, match="unexpected response from"):
        of(url, FULL)


@pytest.mark.server
def test_proxy_that_allows_only_queries_is_enough(server):
    def only_queries(request):
        return passed_on(server, request.path) if "/api/v1/query" in request.path else (403, b"")

    with front(only_queries) as (url, _):
        assert fired(of(url, FULL)) == fired(of(server, FULL))
        with pytest.raises(InvalidFile, match="no samples for the rules' metrics"):
            of(url, AlertRule("A", "dept > 1"))


@pytest.mark.server
def test_selectors_without_series_get_notes(server):
    history = of(server, AlertRule("A", 'dept > 1 or owner{team="c"}'))
    assert history.failures == (
        "unknown metric 'dept'; did you mean 'depth'? (in 'A')",
        """owner{team="c"} matches no series (in 'A')""",
    )


@pytest.mark.server
def test_pattern_of_names_that_matches_a_recording_rule_gets_a_note(server):
    rules = RecordingRule("depth:twice", "2 * depth"), RecordingRule("other", "depth")
    history = of(server, *rules, AlertRule("Any", '{__name__=~"depth.*"} > 600'))
    assert "reads depth:twice only where the server has recorded it" in history.failures[-1]


@pytest.mark.server
def test_passwords_in_labels_are_removed_and_their_alerts_stay_apart(server):
    keys = of(server, AlertRule("Down", "probe == 0")).episodes["key"].to_list()
    assert len(set(keys)) == 2
    assert not [word for word in WORDS if word in str(keys)]


@pytest.mark.server
def test_warning_of_the_server_is_passed_on(server):
    def warning(request):
        status, body = passed_on(server, request.path)
        return status, json.dumps({**json.loads(body), "warnings": ["a store is down"]}).encode()

    with front(warning) as (url, _):
        assert any("a store is down" in note for note in of(url, FULL).failures)


def alerts(url, folder, *options, rules=(FULL,)):
    (folder / "rules.yaml").write_text(rule_file([RuleGroup("new", rules)]))
    period = ["--last", "1h", "--end", PERIOD["end"].isoformat()]
    done = CliRunner().invoke(app, ["alerts", url, str(folder / "rules.yaml"), *period, *options])
    assert done.exit_code == 0, done.output
    return done.stdout


@pytest.mark.server
def test_thresholds_share_one_query(server, tmp_path):
    with front(lambda request: passed_on(server, request.path)) as (url, requests):
        shown = " ".join(alerts(url, tmp_path, "--vary", "threshold=300,100,900").split())
    for threshold, count in ((100, 3), (300, 2), (900, 0)):
        assert f"threshold={threshold} Full {count} 0" in shown
    queries = {parse_qs(urlsplit(each.path).query).get("query", [""])[0] for each in requests}
    assert {each for each in queries if ">" in each} == {"depth > 100"}


@pytest.mark.server
def test_incidents_and_receivers_work_as_for_a_recording(server, tmp_path):
    (tmp_path / "known.csv").write_text(f"start,end\n{START + 1200},{START + 1800}\n")
    (tmp_path / "am.yml").write_text("{route: {receiver: ops}, receivers: [{name: ops}]}")
    files = ["--incidents", str(tmp_path / "known.csv"), "--alertmanager", str(tmp_path / "am.yml")]
    found = json.loads(alerts(server, tmp_path, *files, "--json"))
    assert found["incidents"][0]["time_to_detect"] == 120
    assert [m["time"] for m in found["notifications"] if m["state"] == "firing"] == [30, 1350, 2550]
    assert [each["borderline"] for each in found["episodes"]] == [False] * 3
    assert server in found["server"]
