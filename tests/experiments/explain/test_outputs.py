"""The diagram and the reports show the violation, and no secret."""

import html
import re
import zipfile

import pytest

from foundation_lab import Crash, Pause, Simulation, lab, telemetry, testing
from foundation_lab.agents import AgentRegistry, Network
from foundation_lab.reporting import charts
from tests.experiments.explain.models import CRASH, LOST_REPLY, charged_twice, payments, quiet_run


def texts_of(figure):
    return [html.unescape(each.text) for each in figure.layout.annotations]


def test_the_plot_ends_at_the_violation():
    texts = texts_of(lab.explain(charged_twice()).plot())

    assert texts[-2:] == ["card.charged order=3", "violation: charged once"]
    assert any(text.startswith("ram.paid.3 lost") for text in texts)


def test_the_default_sequence_diagram_shows_the_violation_without_a_rerun():
    calls = []

    def model(seed=1):
        calls.append(seed)
        return payments(seed)

    run = quiet_run(model, LOST_REPLY, CRASH, until=100)
    calls.clear()

    assert texts_of(charts.sequence_diagram(run))[-1] == "violation: charged once"
    assert not calls
    assert "violation: charged once" not in texts_of(charts.sequence_diagram(run, start=50, end=55))


@pytest.mark.parametrize("suffix", ["html", "md"])
def test_the_report_of_a_run_has_the_explanation(suffix, tmp_path):
    text = lab.report(charged_twice(), tmp_path / f"run.{suffix}").read_text("utf-8")

    assert "How the rule was violated" in text
    assert "Of 3 faults" in text
    assert "ram.paid.3 lost" in text


def test_the_diagram_of_a_page_has_a_lifeline_for_each_agent(tmp_path):
    page = lab.explain(charged_twice()).report(tmp_path / "story.html").read_text("utf-8")
    (grid,) = re.findall(r'<g class="grid">.*?</g>', page)
    assert grid.count(" 0V") == 2


@pytest.mark.parametrize("bystanders", [0, 5, 6, 20])
def test_a_report_calls_the_model_at_most_nine_times(bystanders, tmp_path):
    calls = []

    def model(seed=1):
        calls.append(seed)
        return payments(seed)

    pauses = [Pause(service="bank", start=0.02 * n, duration=0.01) for n in range(bystanders)]
    run = quiet_run(model, *pauses, LOST_REPLY, CRASH)
    calls.clear()

    text = lab.report(run, tmp_path / "run.md").read_text("utf-8")

    assert len(calls) <= 9
    assert "ram.paid.3 lost" in text


def test_the_report_of_a_healthy_run_has_none(tmp_path):
    text = lab.report(quiet_run(payments, CRASH), tmp_path / "run.md").read_text("utf-8")
    assert "How the rule" not in text


SECRETS = {
    "password": "opensesame",
    "key": "sk-" + "a1B2c3D4e5F6g7H8i9",
    "session": "9f8e7d6c5b4a39281706f5e4",
    "of_url": "hunter2hunter2",
    "in_message": "swordfish",
    "argument": "correcthorse",
}


def logins(seed=1, db_password=SECRETS["argument"]):
    sim = Simulation(seed)
    registry = AgentRegistry(sim, network=Network(sim, latency=0.01))

    def log_in(client):
        for token in (734, 733):
            yield 1
            client.send("server", "login", {"password": SECRETS["in_message"], "token": token})

    def serve(server, message):
        server.ram["user"] = {"name": "<b>ann</b>", "password": SECRETS["password"]}
        server.ram["tokens"] = {SECRETS["session"]: "ann"}
        server.disk["note"] = [SECRETS["key"], f"pg://ann:{SECRETS['of_url']}@db/shop"]
        server.disk["copies"] = [SECRETS["password"], db_password, message.body["password"]]
        server.disk["token"] = token = message.body["token"]
        telemetry.emit("store.written", token=token, password=SECRETS["password"])

    registry.register("client", main=log_in)
    registry.register("server", behaviour=serve)
    grows = telemetry.Invariant("fenced", "store.written", lambda a, b: b["token"] < a["token"])
    testing.monitor(sim, grows).attach()
    return sim


def test_no_output_shows_a_secret_but_each_shows_a_fencing_token(tmp_path):
    run = quiet_run(logins, Crash(service="server", start=1.5, duration=0.1))
    explanation = lab.explain(run)
    with zipfile.ZipFile(explanation.report(tmp_path / "story.xlsx")) as book:
        workbook = "".join(book.read(name).decode("latin-1") for name in book.namelist())
    outputs = {
        "text": str(explanation),
        "cell": explanation._repr_html_(),
        "frame": explanation.frame.write_csv(),
        "history": explanation.history.write_csv(),
        "plot": explanation.plot().to_json(),
        "page": explanation.report(tmp_path / "story.html").read_text("utf-8"),
        "workbook": workbook,
        "report": lab.report(run, tmp_path / "run.md").read_text("utf-8"),
        "page of the run": lab.report(run, tmp_path / "run.html").read_text("utf-8"),
        "diagram": charts.sequence_diagram(run).to_json(),
        "defect": run.facts.defects[0].text,
    }

    for name, text in outputs.items():
        assert [kind for kind, secret in SECRETS.items() if secret in text] == [], name
        assert "token=734" in text, name
        assert "token=733" in text, name
    for name in ("cell", "page", "page of the run"):
        assert "<b>ann" not in outputs[name]
    assert "ram.user.name='<b>ann</b>'" in outputs["text"]
