import json
from pathlib import Path

from typer.testing import CliRunner

from foundation_lab.cli.app import app
from tests.alerting.driving import finished, playing

RULES = """
groups:
- name: requests
  interval: 15s
  rules:
  - alert: HighErrorRatio
    expr: |
      sum(increase(request_finished_total{outcome!="ok"}[1m]))
        / sum(increase(request_finished_total[1m])) > 0.1
    for: 1m
  - alert: Ambiguous
    expr: request_finished_total / on () request_finished_total > 0
  - alert: Misspelt
    expr: request_finshed_total > 0
"""


def test_rule_file_of_prometheus_is_evaluated_on_a_recording(tmp_path: Path) -> None:
    outcomes = (("error" if 60 < time < 300 and time % 4 == 0 else "ok") for time in range(600))
    sim = playing((float(time), finished(each)) for time, each in enumerate(outcomes))
    sim.run(until=600)
    sim.recording.save(tmp_path / "run")
    (tmp_path / "rules.yaml").write_text(RULES, encoding="utf-8")
    run = CliRunner().invoke(
        app, ["alerts", str(tmp_path / "run"), str(tmp_path / "rules.yaml"), "--json"]
    )
    assert run.exit_code == 0, run.output
    (episode,) = [e for e in json.loads(run.stdout)["episodes"] if e["rule"] == "HighErrorRatio"]
    assert (episode["firing_at"], episode["resolved_at"]) == (150, 330)
    assert "rule 'Ambiguous': no result at" in run.stderr
    hint = "note: unknown metric 'request_finshed_total'; did you mean 'request_finished_total'"
    assert hint in run.stderr


def test_files_of_rules_are_compared_by_the_incidents_they_find(tmp_path: Path) -> None:
    outcomes = (("error" if 60 < time < 300 and time % 4 == 0 else "ok") for time in range(600))
    sim = playing((float(time), finished(each)) for time, each in enumerate(outcomes))
    sim.run(until=600)
    sim.recording.save(tmp_path / "run")
    rules, slow, table = (tmp_path / name for name in ("rules.yaml", "slow.yaml", "known.csv"))
    rules.write_text(RULES, encoding="utf-8")
    slow.write_text(RULES.replace("for: 1m", "for: 1h"), encoding="utf-8")
    table.write_text("name,start,end\nbad disk,60,300\n", encoding="utf-8")
    command = ["alerts", str(tmp_path / "run"), str(rules), str(slow), "--incidents"]
    run = CliRunner().invoke(app, [*command, str(table), "--json"])
    assert run.exit_code == 0, run.output
    document = json.loads(run.stdout)
    assert list(document["rules"]) == [str(rules), str(slow)]
    found = {each["rules"]: each for each in document["assessment"]}
    assert found[str(rules)]["time_to_detect"] == 90
    assert found[str(slow)]["recall"] == 0
    assert document["incidents"][0]["incident"] == "bad disk"

    searched = json.loads(CliRunner().invoke(app, [*command, "found", "--json"]).stdout)
    assert [each["recall"] for each in searched["assessment"]] == [1, 0]
    assert "of the requests failed" in searched["incidents"][0]["incident"]

    shown = CliRunner().invoke(app, [*command, str(table)])
    assert "1 of 1" in shown.stdout
    refused = CliRunner().invoke(app, [*command, "faults"])
    assert "No faults were injected in this recording" in str(refused.exception)
