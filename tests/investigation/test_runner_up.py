"""Which service is named after the probable cause."""

import numpy as np
import polars as pl

from foundation_lab import formats, lab


def test_a_service_that_became_faster_on_average_is_no_runner_up():
    times = np.arange(1200) / 2
    is_during, is_tenth = times >= 300, np.arange(1200) % 10 == 0
    usual = np.where(is_tenth, 1.0, 0.05)
    db = {"service": "db", "duration": np.where(is_during, 0.1, usual), "outcome": "ok"}
    outcomes = np.where(is_during & (np.arange(1200) % 2 == 0), "error", "ok")
    pay = {"service": "pay", "duration": 0.1, "outcome": outcomes}
    calls = pl.concat(pl.DataFrame({"time": times, **each}) for each in (db, pay))
    found = lab.investigate(formats.read_calls(calls, unit="s"), start=300, end=590)
    assert found.services["service"].to_list() == ["pay", "db"]
    assert found.services["blame"][1] > 0.01
    assert found.runner_up is None
    assert "typically slower" in found.services["reason"][1]
