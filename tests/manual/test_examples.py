"""Each example outside the recipes runs on its own, as a reader would copy it."""

import re

import pytest

from foundation_lab import lab
from foundation_lab.scenario.build import build
from foundation_lab.scenario.load import load_scenario
from tests.manual.blocks import BLOCKS, RECIPES, run_command, run_python

TESTED_ELSEWHERE = {
    "agent_frameworks": "tests/agents/recipes/test_recipes.py",
    "guide/test": "tests/manual/test_recipes.py",
    "guide/assertions": "tests/manual/test_recipes.py",
    "guide/races": "tests/manual/test_recipes.py",
    "guide/application": "tests/manual/test_recipes.py",
}
"""The pages whose pytest examples have a test of their own."""

# The code of extending.md belongs into the package; the tests of each subject run it.
ALONE = [each for each in BLOCKS if each.page not in {*RECIPES, "extending"} and not each.file]
TESTS = [block for block in BLOCKS if block.language == "python" and "\ndef test_" in block.text]
PROGRAMS = [
    block for block in ALONE if block.language in {"python", "pycon"} and block not in TESTS
]
SCENARIOS = [
    block
    for block in BLOCKS
    if block.language == "yaml"
    and re.search(r"^(services|agents|alerts|notifiers|sweep):", block.text, re.MULTILINE)
]
RULE_FILES = [block for block in BLOCKS if block.text.startswith("rules:")]
SCENARIO_AROUND = {
    "name": "docs",
    "description": "A block.",
    "seed": "1",
    "horizon": "20",
    "services": "{db: {kind: backend, service_time: 0.1}, client_retry: {kind: retry}}",
    "workloads": "{}",
}
"""The keys that a block gets if it shows only a part of a scenario."""

FILES = {
    "access.csv": "time,operation,duration_ms\n"
    + "".join(f"2026-03-02 12:00:{second:02}.5,/item/{second % 7},20\n" for second in range(30)),
    "rules.yaml": "groups: [{name: shop, rules: [{alert: Down, expr: absent(up)}]}]",
}
"""The files that scenarios name."""


@pytest.mark.parametrize("page", sorted({block.page for block in PROGRAMS}))
@pytest.mark.usefixtures("one_worker_process")
def test_python_examples_run(page, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    names = {}
    for block in PROGRAMS:
        if block.page == page:
            if "import " in block.text:  # a block without imports continues the one before it
                names = {"__name__": "docs"}
            run_python(block, names)


def test_pytest_examples_pass(tmp_path):
    blocks = [block for block in TESTS if block.page not in TESTED_ELSEWHERE]
    for block in blocks:
        with (tmp_path / f"test_{block.page.replace('/', '_')}.py").open("a") as file:
            file.write(block.text)
    code, printed = run_command("pytest -q", tmp_path)
    assert code == 0, printed
    assert f"{sum(block.text.count('def test_') for block in blocks)} passed" in printed


@pytest.mark.parametrize("block", RULE_FILES, ids=str)
def test_file_of_rules_is_evaluated(block, tmp_path):
    (tmp_path / "rules.yaml").write_text(block.text, encoding="utf-8")
    outage = lab.run("failing_database", until=8, overrides=["faults[0].start=1"])
    outage.save(tmp_path / "outage")
    code, printed = run_command("foundation-lab alerts outage rules.yaml", tmp_path)
    assert code == 0, printed
    assert re.search(r"name: (\w+)", block.text)[1] in printed


def test_every_yaml_block_runs():
    written = {block for block in BLOCKS if block.language == "yaml" and not block.file}
    assert written == {*SCENARIOS, *RULE_FILES}


@pytest.mark.parametrize("block", SCENARIOS, ids=str)
def test_scenario_example_runs(block, tmp_path):
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    around = [
        f"{key}: {value}\n"
        for key, value in SCENARIO_AROUND.items()
        if not re.search(rf"^{key}:", block.text, re.MULTILINE)
    ]
    path = tmp_path / "docs.yaml"
    path.write_text("".join([*around, block.text]), encoding="utf-8")
    for variant in (None, *load_scenario(path).variants):
        sim = build(load_scenario(path, variant=variant, until=20))
        sim.run(until=20)
        sim.check_invariants()
