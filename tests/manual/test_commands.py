"""The commands in the manual's `sh` blocks run, in the order of their page."""

import gzip
import io
import json
import shlex
import shutil
import sys

import pytest
from typer.main import get_command

from foundation_lab import formats, lab
from foundation_lab.cli import app
from tests.cli.examples import FILES
from tests.manual.blocks import BLOCKS, run_command, shell_lines

GROUP = get_command(app)
TESTED_ELSEWHERE = {
    "runtime": "tests/manual/test_servers.py",
    "collecting": "tests/collecting/test_real_sdk.py",
}
SCRIPTS = [
    block
    for block in BLOCKS
    if block.language == "sh"
    and block.page not in TESTED_ELSEWHERE
    and "http://localhost" not in block.text  # test_servers.py starts the servers for these
]

SHOP = """
name: shop
description: The system whose files the commands name.
seed: 1
start: 2026-03-02T12:00:00Z
horizon: 6
services:
  front: {kind: server, workers: 4, endpoints: {get: 20ms}}
workloads:
  web: {arrivals: {kind: poisson, rate: 100}, call: [front]}
"""
ERROR_RULE = """
groups:
  - name: shop
    rules: [{alert: Errors, expr: "sum(rate(request_finished_total[1m])) > 0.1"}]
"""
METRICS = {
    "status": "success",
    "data": {
        "resultType": "matrix",
        "result": [
            {"metric": {"__name__": "up"}, "values": [[1772452800, "1"], [1772452805, "1"]]}
        ],
    },
}
LOG = "".join(
    f'::1 - - [02/Mar/2026:12:00:{second:02} +0000] "GET /" 200 5 20000\n' for second in range(20)
)


@pytest.fixture(scope="module")
def prepared(tmp_path_factory):
    """A folder with the files that the commands name."""
    folder = tmp_path_factory.mktemp("commands")
    texts = FILES | {
        "source.yaml": SHOP,
        "rules.yaml": ERROR_RULE,
        "metrics.jsonl": json.dumps(METRICS),
        "access.log": LOG,
    }
    for name, text in texts.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(text)
    (folder / "access.log.1.gz").write_bytes(gzip.compress(LOG.replace(":12:", ":11:").encode()))

    (folder / "traces").mkdir()
    formats.write_otlp(lab.run(folder / "source.yaml"), folder / "traces/monday.jsonl")
    for name in ("traces.jsonl", "peak.jsonl"):
        shutil.copy(folder / "traces/monday.jsonl", folder / name)
    lab.learn(folder / "traces.jsonl").save(folder / "shop.yaml")

    failing = lab.run("failing_database", until=2, overrides=["faults[0].start=1"])
    failing.save(folder / "runs/failing_database-11-1a2b3c4d")
    return folder


def shortened(arguments):
    """Return the arguments with options that make the command quick and repeatable."""
    name, *rest = arguments
    options = {text for option in GROUP.commands[name].params for text in option.opts}
    quick = {"--until": ["--until", "1s"], "--report": ["--no-report"], "--force": ["--force"]}
    if name == "check":
        return [*arguments, "--seeds", "1"]
    return [
        name,
        *(word for option in sorted(quick.keys() & options) for word in quick[option]),
        *rest,
    ]


@pytest.mark.parametrize("block", SCRIPTS, ids=str)
@pytest.mark.grid
def test_commands_run(block, prepared, tmp_path, monkeypatch):
    folder = shutil.copytree(prepared, tmp_path / "work")
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(FILES["before.log"].encode())))
    for line in shell_lines(block):
        program, *arguments = shlex.split(line.rpartition(" | ")[2])
        if program == "foundation-lab":
            arguments = shortened(arguments)
        code, printed = run_command(shlex.join([program, *arguments]), folder)
        assert code == 0, f"{line}\n{printed}"
