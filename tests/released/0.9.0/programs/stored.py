"""What 0.9.0 stored: recording format 3, a declared time unit, and objectives dated by start."""

import tarfile

from pytest import approx

from foundation_lab import lab

with tarfile.open("stored.tar.xz") as archive:
    archive.extractall(filter="data")

routes = lab.load("routes")
routes.verify()
assert routes.frame("GET /orders/{id}")["status"].to_list() == [200, 404, 503, 200]
assert lab.percentiles(routes).frame["count", "error_rate"].rows() == [(4, None)]
assert lab.percentiles(lab.load("declared")).frame["count", "error_rate"].rows() == [(4, 0.25)]

repairs = lab.load("repairs")
assert repairs.facts.time_unit == "minutes"
assert lab.percentiles(repairs).frame["stream", "count", "p50"].row(0) == ("downtime", 2, 180)
assert lab.reproduce(repairs, model="model.py:repairs").identical
assert lab.load("sweep").frame["p50"].to_list() == approx([180, 180])

assert lab.load("kiosk").objective_table()["metric", "worst"].row(-1) == ("orders.p100", 2)
