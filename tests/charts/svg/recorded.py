"""A recording with few calls, whose charts can be checked by hand."""

from foundation_lab.telemetry import events as e
from tests.reporting.worlds import play

RECORDING = play(
    [
        (1.0, e.request.Finished("web", "ok", None, 0.002)),
        (2.0, e.fault.Injected("db", "f", "slow_down", {}, "plan")),
        (3.0, e.request.Finished("web", "error", "Odd", 0.5)),
        (4.0, e.request.Finished("web", "error", "Odd", 3.0)),
        (5.0, e.fault.Cleared("db", "f", "slow_down", 3.0)),
        (8.0, e.request.Finished("web", "ok", None, 0.04)),
    ],
    until=10.0,
)
