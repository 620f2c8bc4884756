"""`Decimal` and `timedelta` fields are numbers in every frame, though they are stored as text."""

import json
import math
from datetime import time, timedelta
from decimal import Decimal
from fractions import Fraction
from typing import Annotated

import numpy as np
import pandas as pd
import polars as pl
import pytest
import simpy

from foundation_lab import Simulation, lab, telemetry
from foundation_lab.telemetry import Event, Measurement

FIELDS = {
    "decimal": ([Decimal("9.5"), Decimal("49.50"), Decimal("-1E+2")], [9.5, 49.5, -100]),
    "mixed": ([Decimal("0.1"), 2, 2.5], [0.1, 2, 2.5]),
    "relatives": ([Decimal(1), Fraction(1, 4), np.float32(0.5)], [1, 0.25, 0.5]),
    "gaps": ([None, Decimal("NaN"), Decimal("Infinity")], [None, None, math.inf]),
    "late": ([0, Decimal("1.5"), timedelta(seconds=2)], [0, 1.5, 2]),
    "fraction": ([Fraction(1, 2), Decimal(3), 1], [0.5, 3, 1]),
    "after_na": ([pd.NA, 2, 2.5], [None, 2, 2.5]),
    "length": ([timedelta(days=1), timedelta(milliseconds=-250), 0], [86_400, -0.25, 0]),
    "foreign": ([pd.NaT, pd.Timedelta("1.5s"), np.timedelta64(2, "m")], [None, 1.5, 120]),
    "id": ([Decimal(2**62 + 1), Decimal(1), None], [2**62 + 1, 1, None]),
    "text": ([Decimal(1), "free", None], ['"1"', '"free"', None]),
    "mapping": ([{"a": 1}, None, None], ['{"a":1}', None, None]),
}
EXPECTED = {name: values for name, (_, values) in FIELDS.items()}
DIGEST = "2d29980bce836c42352160616bde4f39c04605bef755faab58896084770cfeae"
"""The digest that version 0.11.0 gives to `shop`."""


def shop(seed=1):
    sim = Simulation(seed)

    def sell():
        for place in range(3):
            yield sim.timeout(1)
            sim.telemetry.emit("shop.paid", **{k: v[place] for k, (v, _) in FIELDS.items()})

    sim.process(sell())
    return sim


@pytest.fixture(scope="module")
def run():
    return lab.run(shop, until=4)


def fields_in(frame):
    return frame.select(*FIELDS).to_dict(as_series=False)


def test_every_frame_has_numbers(run):
    assert fields_in(run.frame("shop.paid")) == EXPECTED
    assert fields_in(run.frame("shop.paid", list(FIELDS))) == EXPECTED
    assert fields_in(run.lazy_table("shop.paid").collect()) == EXPECTED
    assert fields_in(pl.concat(run.batches("shop.paid"))) == EXPECTED
    assert fields_in(run.wide("shop.*")) == EXPECTED
    assert run.schema("shop.paid")["decimal"] == pl.Float64
    assert run.to_pandas("shop.paid")["decimal"].max() == 49.5
    assert run.between(1.5, 4).frame("shop.paid")["length"].to_list() == [-0.25, 0]


@pytest.mark.parametrize("is_old", [False, True], ids=["today", "0.11.0"])
def test_saved_run_has_numbers_and_keeps_its_digest(run, is_old, tmp_path):
    path = run.save(tmp_path / "run") / "manifest.json"
    if is_old:
        manifest = json.loads(path.read_text(encoding="utf-8"))
        for table in manifest["tables"].values():
            del table["numeric"]
        path.write_text(json.dumps(manifest), encoding="utf-8")
    loaded = lab.load(lab.load(path.parent).save(tmp_path / "again"))
    if is_old:  # it does not say which texts were numbers, so only analyses parse them
        assert loaded.frame("shop.paid")["decimal"].dtype == pl.String
        assert lab.percentiles(loaded, series="shop.paid.decimal").frame["p99"].item() > 40
    else:
        assert fields_in(loaded.frame("shop.paid")) == EXPECTED
    loaded.verify()
    assert loaded.digest == DIGEST


def test_object_whose_text_looks_like_a_number_stays_text():
    with lab.record() as runs:
        telemetry.emit("shop.opened", at=time(13, 30))
    assert runs[0].frame("shop.opened")["at"].to_list() == ['"13:30:00"']


def test_span_attributes_are_numbers():
    with lab.record() as runs:
        for amount in "9.5", "49.5":
            with telemetry.span("shop.pay", amount=Decimal(amount), budget=timedelta(minutes=1)):
                pass
    assert runs[0].work()["amount", "budget"].rows() == [(9.5, 60), (49.5, 60)]


@pytest.mark.parametrize("duration", [timedelta(minutes=2), Decimal(2)], ids=repr)
def test_event_with_such_a_duration_is_work(duration):
    def clinic():
        env = simpy.Environment()

        def visit():
            yield env.timeout(5)
            telemetry.emit("clinic.visit", duration=duration)

        env.process(visit())
        return env

    run = lab.run(clinic, until=6, time_unit="minutes")
    assert run.work("clinic.visit")["start", "duration"].rows() == [(180, 120)]
    assert run.events.filter(event="clinic.visit")["duration"].to_list() == [120]


class Billed(Event, frozen=True):
    event_name = "numeric_texts.billed"

    amount: Annotated[Decimal, Measurement("EUR")]
    share: Annotated[Fraction, Measurement("1")]
    took: Annotated[timedelta | None, Measurement("s")]
    waited: Annotated[float, Measurement("ms")]


def test_event_class_takes_them_in_the_unit_of_each_field():
    with lab.record() as runs:
        telemetry.emit(Billed(Decimal("9.5"), Fraction(1, 4), timedelta(minutes=1), 3))
        telemetry.emit(Billed(Decimal(10), Fraction(1), None, timedelta(seconds=2)))
    rows = runs[0].frame(Billed, ["amount", "share", "took", "waited"]).rows()
    assert rows == [(9.5, 0.25, 60, 3), (10, 1, None, 2000)]


def test_nanoseconds_of_numpy_keep_their_unit_among_measurements():
    with lab.record() as runs:
        telemetry.emit("shop.paid", measurements={"took": np.timedelta64(250_000_000, "ns")})
    assert runs[0].frame("shop.paid")["took"].to_list() == [0.25]
