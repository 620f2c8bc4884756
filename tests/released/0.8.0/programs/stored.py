"""What 0.8.0 stored: a checkpoint in recording format 2, declarations, objectives and cautions."""

import tarfile

from pytest import approx, warns

from foundation_lab import analytics, lab, reporting

with tarfile.open("stored.tar.xz") as archive:
    archive.extractall(filter="data")

with warns(UserWarning):
    killed = lab.load("checkpoint")
assert killed.facts.status == "incomplete"
assert killed.frame("shop.paid")["total"].to_list() == list(range(9))

run = lab.load("print_shop")
run.verify()
assert [(each.name, each.met) for each in reporting.summarise(run).objectives] == [("orders.error_rate", True)]
assert len(run.facts.cautions) == 1  # the outage starts after the end
assert analytics.resource_usage(run)["utilisation", "mean_wait"].row(0) == approx((0.3, 0.5 / 3))
assert lab.reproduce(run, model="model.py:print_shop").identical

assert lab.percentiles(lab.load("repairs")).frame["stream", "count", "p50"].row(0) == ("downtime", 2, 3)
assert lab.load("sweep").frame["orders.success_within_1200ms"].to_list() == approx([1 / 3, 2 / 3])
