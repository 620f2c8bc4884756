"""What 0.3.0 stored: kept fields, priorities in SimPy, a what-if, a model that misfits, a workbook."""

import json
import tarfile
import warnings
from pathlib import Path

from foundation_lab import Recording, analytics, lab, reporting

with tarfile.open("stored.tar.xz") as archive:
    archive.extractall(filter="data")
expected = json.loads(Path("expected.json").read_bytes())

log = Recording.load("own_layout")
assert list(log.facts.keep_fields) == expected["own_layout"]["keep_fields"]
assert sorted(log.with_attributes(log.calls)["plan"].unique()) == expected["own_layout"]["plans"]
usage = analytics.resource_usage(Recording.load("simpy_priorities"), by="priority").sort("priority")
assert [round(wait, 6) for wait in usage["mean_wait"]] == expected["simpy_priorities"]["mean_wait"]
assert lab.run("what_if").requests.height == expected["what_if"]["again"]

with warnings.catch_warnings(record=True, action="always") as cautions:
    forecast = lab.run("model.yaml")
assert cautions
assert forecast.counts.items() >= expected["model"]["counts"].items()

# A report replaces only a workbook that it recognises as an earlier report.
earlier = Path("report.xlsx").read_bytes()
assert reporting.write_report(log, "report.xlsx", title="Later").read_bytes() != earlier
