"""Classes of a notebook reach workers whole."""

import json
import pickle
import subprocess
import sys
from functools import cached_property
from typing import ClassVar, Generic, TypeVar

import msgspec
import pytest

from foundation_lab.experiments.harness.executors import structs
from foundation_lab.experiments.harness.executors.model_transfer import pickled
from tests.cli.running import ROOT

T = TypeVar("T")


def as_on_a_worker(value):
    data = pickled(value)
    structs._CLASSES.clear()
    return pickle.loads(data)


def test_components_of_the_manual_give_the_same_events_on_a_worker():
    command = [sys.executable, "-m", "tests.experiments.harness.executors.notebook"]
    found = json.loads(subprocess.check_output(command, cwd=ROOT))
    assert {"SmallFirst", "Gpu", "Encoder", "Audit", "Proxy", "Packed"} <= set(found["examples"])
    for name, ((here, _), (there, process)) in found["examples"].items():
        assert here == there, name
        assert process != found["process"], name


def test_fields_defaults_and_options_arrive():
    class Order(msgspec.Struct, frozen=True, order=True, tag="order", rename="camel"):
        item_name: str
        size: int = 1

    class Rush(Order, kw_only=True, omit_defaults=True):
        fee: float
        notes: list[str] = []  # noqa: RUF012  (msgspec makes a new list for each order)

    sent = as_on_a_worker(Rush)
    assert sent is not Rush
    order = sent("tea", fee=2.0)
    assert msgspec.to_builtins(order) == msgspec.to_builtins(Rush("tea", fee=2.0))
    assert order.notes is not sent("tea", fee=2.0).notes
    assert order < sent("tea", 2, fee=2.0)
    with pytest.raises(TypeError, match="positional"):
        sent("tea", 1, 2.0)
    with pytest.raises(AttributeError, match="immutable"):
        order.size = 2
    with pytest.raises(msgspec.ValidationError, match="Expected `float`"):
        msgspec.convert({"itemName": "tea", "fee": "high"}, sent)


def test_class_may_refer_to_itself():
    class Ticket(msgspec.Struct, Generic[T], dict=True):
        issued: ClassVar[int] = 10
        number: int = msgspec.field(default_factory=lambda: Ticket.issued)

        def __post_init__(self):
            Ticket.issued += 1

        @cached_property
        def following(self):
            return Ticket()

    sent = as_on_a_worker(Ticket)
    ticket = sent().following
    assert (type(ticket), ticket.number, sent.issued, Ticket.issued) == (sent, 11, 12, 10)


def test_class_remains_one_class_in_two_pickles():
    class Order(msgspec.Struct):
        size: int

    first, second = pickled(Order), pickled(Order(2))
    structs._CLASSES.clear()
    assert pickle.loads(first)(2) == pickle.loads(second)
