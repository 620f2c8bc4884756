"""A declared service, entity, event field and request log, and spans as decorators."""

import pandas as pd
from pytest import approx

from foundation_lab import analytics, lab, telemetry

run = lab.run("model.py:print_shop", until=10)
assert analytics.resource_usage(run)["utilisation", "mean_wait"].row(0) == approx((0.3, 0.5 / 3))
assert lab.percentiles(run, series="press.load.waiting").frame["count", "p50"].row(0) == (3, 1)

repairs = lab.run("model.py:repairs", until=10)
assert lab.percentiles(repairs).frame["stream", "count", "p50"].row(0) == ("downtime", 2, 3)

log = pd.DataFrame({"time": [1, 2, 3, 4], "latency_ms": [10, 20, 30, 900], "status": [200, 200, 200, 503]})
found = lab.percentiles(log, kind="requests", column="latency_ms", failed=log["status"] >= 500)
assert found.frame["error_rate", "p50"].row(0) == approx((0.25, 0.02))


@telemetry.span("checkout")
def checkout():
    pass


with lab.record(out="application"):
    checkout()
assert lab.percentiles(lab.load("application")).frame["stream", "count"].rows() == [("checkout", 1)]
