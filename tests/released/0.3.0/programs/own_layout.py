"""A log with a layout of its own, and the frames of requests and sessions."""

from pathlib import Path

from foundation_lab import lab
from foundation_lab.reporting.summary.summary import summarise
from foundation_lab.reporting.units import duration_text

lines = "2026-03-02T09:00:00Z GET /cart 200 in 12ms\n2026-03-02T09:00:01Z GET /cart 500 in 30ms\n"
Path("shop.log").write_text(lines, encoding="utf-8")
log = lab.read("shop.log", format="{time} {method} {path} {status} in {duration}ms")
assert log.requests["outcome"].to_list() == ["ok", "error"]
assert duration_text(log.requests["duration"][0]) == "12 ms"

votes = lab.run("agents_vote", until=35)
assert votes.sessions.height >= 3
assert summarise(votes).run.end == 35
