"""The gate for CI: its verdicts, exit codes and summaries."""

import re
from functools import partial
from importlib import import_module
from xml.etree import ElementTree as ET

import pytest
from markdown_it import MarkdownIt

from foundation_lab import Consumer, Queue, Simulation, Workload, lab, poisson
from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.errors import SimulationFailed
from foundation_lab.experiments.harness.models.scenario import ScenarioModel
from tests.cli.running import command_line, refused
from tests.experiments.failing import with_failing_runs
from tests.experiments.harness.models import shop

gate = partial(lab.gate, workers=0, progress=False)

SUCCESS = "objectives: [{client: web, metric: success, at_least: 0.9}]\n"
MARKUP = "a|b\\|`c` *d* [e](f) <g>&amp; ]]> ``` @h $i$"


def waiting(seed):
    if seed == 9:
        raise ZeroDivisionError("no server")
    return {"wait": None if seed == 8 else seed}


def cases(xml):
    return {each.get("name"): each for each in ET.fromstring(xml).iter("testcase")}


def rendered(markdown):
    page = MarkdownIt("commonmark").enable("table").render(markdown)
    return ET.fromstring(f"<body>{page}</body>")


@pytest.fixture
def run(tmp_path):
    def run(options="", more=SUCCESS):
        quick = ("--seeds", 2, "--workers", 0, "--set", "keep=aggregates")
        return command_line("gate", shop(tmp_path, more), *quick, *options.split(), folder=tmp_path)

    return run


def test_gate_passes_only_if_every_run_is_within_the_limits():
    passed = gate(waiting, seeds=4, at_most={"wait": 3})
    assert passed
    assert "Up to 49 % of other seeds may miss" in str(passed)  # z² / (4 + z²)
    failed = gate(waiting, seeds=4, at_most={"wait": 2}, at_least={"wait": 0})
    assert not failed
    assert str(failed).splitlines() == [
        "`waiting` · 4 runs · 4 seeds · `wait` ≤ 2 · `wait` ≥ 0",
        "waiting failed: 1 of 2 objectives not met in 1 of 4 runs.",
        (
            "Seeds passed: 3 of 4 (✗ 1 failed) · Worst `wait`: 3 (✗ missed limit ≤ 2) · "
            "Worst `wait`: 0 (✓ met limit ≥ 0)"
        ),
        "",
        "Objectives",
        "objective        verdict  runs met  observed  seeds not met",
        "wait at most 2   missed     3 of 4  0 to 3    3",
        "wait at least 0  met        4 of 4  0 to 3",
    ]
    assert repr(failed).splitlines()[1] == "wait at most 2: missed with seed 3, 0 to 3"
    assert ">3 of 4</td>" in failed._repr_html_()


@pytest.mark.parametrize(
    ("seeds", "text"),
    [
        ([1, 8], "undecided    1 of 2  1; no value  8"),
        ([1, 9], "failed: 1 of 2 runs did not complete."),
        ([9], "seed 9: ZeroDivisionError: no server"),
    ],
)
@with_failing_runs
def test_run_without_a_value_or_with_an_error_fails_the_gate(seeds, text):
    verdicts = gate(waiting, seeds=seeds, at_most={"wait": 5})
    assert (bool(verdicts), text in str(verdicts)) == (False, True)


def test_latency_of_few_successes_has_no_verdict(tmp_path):
    changes = ["services.db.error_rate=0.95", "keep=aggregates"]
    verdicts = gate(shop(tmp_path), seeds=1, at_most={"mean": "1h"}, overrides=changes)
    assert [each.verdict for each in verdicts.objectives] == ["undecided"]


def test_gate_refuses_several_settings():
    with pytest.raises(TypeError, match="one setting"):
        gate(waiting, at_most={"wait": 5}, variants=True)


def test_runs_have_the_verdicts_of_run_whatever_the_sweep_block_says(tmp_path):
    more = """objectives:
      - {client: web, metric: p99, at_most: 250ms}
      - {client: web, metric: p50, at_most: 1s, from: 1, until: 9}
    """
    path = shop(
        tmp_path, more.strip() + "\nsweep: {variants: [failing], seeds: 9, precision: 0.01}"
    )
    p99, p50 = gate(path, seeds=3).objectives
    expected = {seed: objectives(lab.run(path, seed=seed))[0] for seed in (7, 8, 9)}
    assert p99.observations == {
        seed: (each.observed, each.observed_text, each.met, True) for seed, each in expected.items()
    }
    assert (p50.verdict, p50.observed) == ("undecided", "the run ended at 4 s")
    (p99,) = gate(shop(tmp_path, more.rpartition("\n      -")[0]), seeds=1).objectives
    assert p99.observations[7].value == expected[7].observed  # exact, not from a sketch


@with_failing_runs
def test_junit_has_a_failure_for_a_miss_and_an_error_for_a_crash():
    xml = gate(waiting, seeds=[1, 4, 9], at_most={"wait": 3}, at_least={"wait": 0}).junit()
    suite = ET.fromstring(xml).find("testsuite")
    counts = {"tests": "3", "failures": "1", "errors": "1"}
    assert suite.attrib == {"name": "waiting", "time": "0", **counts}
    assert {case.get("time") for case in cases(xml).values()} == {"0"}
    children = {name: [(each.tag, each.text) for each in case] for name, case in cases(xml).items()}
    assert children == {
        "wait at most 3": [("failure", "seed 4: 4")],
        "wait at least 0": [],
        "all runs complete": [("error", "seed 9: ZeroDivisionError: no server")],
    }


def test_junit_numbers_objectives_that_read_the_same(tmp_path):
    twice = "objectives: [&one {client: web, metric: mean, at_most: 1}, *one]"
    xml = gate(shop(tmp_path, twice), seeds=1, until=1, keep="aggregates").junit()
    assert list(cases(xml))[:2] == ["mean of web at most 1 s", "mean of web at most 1 s (2)"]


@with_failing_runs
def test_users_text_stays_text_in_both_summaries():
    def model(seed):
        if seed:
            raise ValueError(f"{MARKUP}\n```\n# \x00\x1b\uffff")
        return {MARKUP: 1}

    model.__name__ = f"`{MARKUP}\n"
    verdicts = gate(model, seeds=2, at_most={MARKUP: 0})
    page = rendered(verdicts.markdown())
    assert [each.tag for each in page] == ["h3", "p", "p", "pre", "h4", "table"]
    assert page.find("h3/code").text == f"`{MARKUP} "
    row = ["".join(cell.itertext()) for cell in page.iter("td")]
    assert row == [f"{MARKUP} at most 0", "missed", "0 of 1", "1", "0"]
    assert page.find("pre/code").text == f"seed 1: ValueError: {MARKUP}\n```\n# \\x00\\x1b\\uffff\n"

    limit, completion = cases(verdicts.junit()).values()
    assert limit.get("name") == f"{MARKUP} at most 0"
    assert completion[0].get("message").endswith(f"{MARKUP}\n```\n# \\x00\\x1b\\uffff")


def test_command_can_be_repeated_and_replaces_its_summaries(run, tmp_path):
    (tmp_path / "gate.md").touch()  # as GitHub provides it
    files = "--markdown gate.md --junit reports/gate.xml"
    assert run(files).returncode == 0
    assert "`shop` passed: 1 objective met in 2 runs." in (tmp_path / "gate.md").read_text()
    done = run(f"{files} --variant failing --seed 3")
    assert done.returncode == 1
    assert re.search(r"web success rate at least 90 % +missed +0 of 2 .* % +3, 4", done.stdout)
    assert "`shop (failing)` failed" in (tmp_path / "gate.md").read_text()
    assert ET.parse(tmp_path / "reports/gate.xml").getroot().get("failures") == "1"
    names = cases((tmp_path / "reports/gate.xml").read_bytes())
    assert "success of web at least 90 %" in names  # CI servers track a test case by its name
    assert not (tmp_path / "runs").exists()


@pytest.mark.parametrize("option", ["--markdown", "--junit"])
def test_edited_summary_is_kept(run, tmp_path, option):
    assert run(f"{option} summary").returncode == 0
    edited = (tmp_path / "summary").read_bytes().replace(b"shop", b"our shop")
    (tmp_path / "summary").write_bytes(edited)
    refused(run(f"{option} summary"))
    assert (tmp_path / "summary").read_bytes() == edited


@pytest.mark.parametrize(
    ("options", "more", "text"),
    [
        ("", "", "nothing to check"),
        ("--at-most maen=1", "", "did you mean"),
        ("--at-most p9=1", "", "did you mean"),
        ("--junit shop.yaml", SUCCESS, "is not a gate summary"),
        ("--junit a --markdown a", SUCCESS, "a different file"),
    ],
)
def test_wrong_usage_is_refused(run, options, more, text):
    assert text in refused(run(options, more))


@pytest.mark.parametrize(
    ("error", "code", "text"),
    [
        (SimulationFailed("a bug"), 3, "seeds 7, 8: a bug"),
        (KeyboardInterrupt(), 130, "interrupted"),
    ],
)
def test_runs_that_do_not_complete_are_errors(run, tmp_path, monkeypatch, error, code, text):  # noqa: PLR0917
    def fail(*_):
        raise error

    monkeypatch.setattr(ScenarioModel, "run", fail)
    done = run("--junit gate.xml")
    assert (done.returncode, text in done.stdout) == (code, True)
    assert text in ET.parse(tmp_path / "gate.xml").find(".//error").text


def test_closed_pipe_does_not_hide_a_miss(run, monkeypatch):
    def close(_):
        raise BrokenPipeError

    monkeypatch.setattr("foundation_lab.cli.sweep.print_blocks", close)
    monkeypatch.setattr(import_module("foundation_lab.cli.app"), "_discard_output", lambda: None)
    assert run("--variant failing").returncode == 1


def test_a_healthy_queue_passes_end_to_end():
    def uploads(seed=1):
        sim = Simulation(seed)
        jobs = Queue(sim, "jobs")
        Consumer(sim, "worker", jobs, lambda message: sim.sleep(0.1))
        Workload(sim, "web", poisson(3), lambda: jobs.publish("photo"))
        return sim

    assert gate(uploads, each=True, at_most={"error_rate": "1%", "p99": "2s"}, seeds=3, until="1m")


def test_each_names_the_journeys_in_the_summary(tmp_path):
    options = "--seeds 3 --until 10s --each --at-most error_rate=1% --markdown gate.md"
    assert command_line("gate", "first_run", *options.split(), folder=tmp_path).returncode == 0
    assert "(end to end)" in (tmp_path / "gate.md").read_text(encoding="utf-8")


def test_limit_of_a_share_may_be_a_percentage():
    def half(seed):
        return {"success": 0.5}

    assert gate(half, seeds=1, at_least={"success": "50%"})
    assert not gate(half, seeds=1, at_least={"success": "50.1 %"})
    with pytest.raises(ValueError, match="'5%' is not a valid limit for p99"):
        gate("first_run", at_most={"p99": "5%"})


def test_limit_that_no_share_can_reach_is_refused():
    with pytest.raises(ValueError, match=r"Did you mean 0\.99 or"):
        gate("first_run", at_least={"success": 99})


@pytest.mark.parametrize(("limit", "verdict"), [(5.1, "undecided"), (7, "met")])
def test_work_that_still_waits_counts_for_a_limit_as_for_an_objective(limit, verdict):
    def depot(seed):
        sim = Simulation(seed)
        parcels = Queue(sim, "parcels")
        Consumer(sim, "van", parcels, lambda _: sim.sleep(1))

        def arrivals():
            for _ in range(7):
                yield from parcels.publish("box")

        sim.process(arrivals())
        return sim

    run, limits = lab.run(depot(1), until=5.5), {"parcels.max_wait": limit}
    assert run.with_objectives(at_most=limits).objective_table()["verdict"].item() == verdict
    for verdicts in lab.gate(run, at_most=limits), gate(depot, at_most=limits, until=5.5, seeds=1):
        assert verdicts.objectives[0].verdict == verdict
