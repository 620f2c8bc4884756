"""The examples in the help of the command line, and the files that they name."""

from __future__ import annotations

import re
from typing import Any

from typer.main import get_command

from foundation_lab.cli import app
from tests.formats.samples import SPAN

GROUP: Any = get_command(app)
TEXTS = [GROUP.epilog, *(command.epilog for command in GROUP.commands.values())]
SHOWN = sorted(
    {each.strip() for text in TEXTS for each in re.findall(r"foundation-lab ([^\n#>&]+)", text)}
)
SERVER_EXAMPLES = [example for example in SHOWN if "://" in example]
"""tests/manual/test_servers.py runs these."""

LOG = '::1 - - [02/Mar/2026:12:00:00 +0000] "GET /" 200 5 0.020\n' * 20
FILES = {
    "app.py": "",
    "access.log": LOG,
    "before.log": LOG,
    "after.log": LOG,
    "nginx.conf": "log_format main '$remote_addr - - [$time_local] \"$request\" $status 5 $cost';",
    "shop.log": "2026-03-02 12:00:00 INFO GET /cart responded 200 in 12 ms\n",
    "access.csv": "timestamp,ms,service,status\n"
    "2026-01-31 12:00:01,1000,a,200\n2026-01-31 12:00:03,9,b,200\n",
    "traces.jsonl": SPAN % "{}",
    "alertmanager.yml": "{route: {receiver: team}, receivers: [{name: team}]}",
    "rules.yaml": "rules: [{kind: pattern, name: fault, event: fault.injected, quiet_period: 9}]",
    "tests/test_nothing.py": "def test_sum():\n    assert 1 + 1 == 2\n",
    "scenarios/own.yaml": "{name: own, description: Nothing., seed: 1, horizon: 1}",
}
"""The files that examples name."""
