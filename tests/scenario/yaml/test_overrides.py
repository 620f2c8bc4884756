"""Overrides of values in a file."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from hypothesis import HealthCheck, given, settings, strategies as st

from foundation_lab.errors import InvalidFile
from tests.scenario.yaml.plans import (
    PIECES,
    VALID,
    Backend,
    Cache,
    Constant,
    Fault,
    Plan,
    attempt,
    load,
    problem,
    problems,
)

if TYPE_CHECKING:
    from tests.scenario.yaml.plans import Write


def test_overrides_replace_values_in_mappings_and_lists(write: Write) -> None:
    plan = load(
        write(VALID),
        Plan,
        overrides=[
            "services.db.concurrency=8",
            "faults[0].start=2",
            "faults.0.end=3",
            "delay={kind: constant, value: 1e-3}",
            "name=abc",
            'services["db.eu"]={kind: cache, size: 1}',
            'services["db.eu"].size=2',
        ],
    )
    assert plan.services["db"] == Backend(kind="backend", concurrency=8)
    assert plan.services["db.eu"] == Cache(kind="cache", size=2)
    assert plan.faults == [Fault(start=2.0, end=3.0)]
    assert plan.delay == Constant(kind="constant", value=0.001)
    assert plan.name == "abc"


def test_override_without_a_value_sets_null(write: Write) -> None:
    assert load(write(VALID + "name: abc\n"), Plan, overrides=["name="]).name is None


def test_override_of_an_alias_does_not_change_its_anchor(write: Write) -> None:
    path = write("services:\n  a: &a {kind: cache, size: 1}\n  b: *a\n")
    plan = load(path, Plan, overrides=["services.b.size=2"])
    assert plan.services["a"] == Cache(kind="cache", size=1)
    assert plan.services["b"] == Cache(kind="cache", size=2)


def test_invalid_override_value_is_reported_with_the_override(write: Write) -> None:
    found = problem(write(VALID), "services.db.concurrency=many")
    assert str(found) == (
        "--set services.db.concurrency=many: services.db.concurrency: Expected an integer, got "
        "'many'"
    )
    assert (found.line, found.column) == (0, 0)


def test_override_of_an_unknown_key_is_rejected_with_a_suggestion(write: Write) -> None:
    found = problem(write(VALID), "services.db.concurency=8")
    assert found.file == "--set services.db.concurency=8"
    assert found.hint == "did you mean 'concurrency'?"


@pytest.mark.parametrize(
    ("override", "path", "message", "hint"),
    [
        ("service.db.x=1", "service", "Unknown key 'service'", "did you mean 'services'?"),
        ("qqq.x=1", "qqq", "Unknown key 'qqq'", '--set "qqq={x: …}"'),
        ("faults[1].start=1", "faults.1", "Invalid list index '1'", "has length 1"),
        ("faults.x=1", "faults.x", "Invalid list index 'x'", "has length 1"),
        (
            "faults[0].end.x=1",
            "faults[0].end.x",
            "faults[0].end, because 2.5",
            '"faults[0].end={x: …}"',
        ),
        ("nothing", "", "Invalid override", "PATH=VALUE"),
        ("a b=1", "", "Invalid override", "PATH=VALUE"),
        ("\udcff=1", "", "Invalid override", "PATH=VALUE"),
        (f"faults.{'9' * 5000}=1", f"faults.{'9' * 5000}", "Invalid list index", "has length 1"),
        ("name=!x y", "name", "The tag '!x' is not allowed", "remove it"),
        ("name={a: 1, a: 2}", "name.a", "Duplicate key 'a'", "remove"),
        ("name=[", "", "A value is missing here", "check brackets"),
        ("name=\a", "", r"The character '\x07'", "remove it"),
    ],
)
def test_invalid_override_is_rejected(
    write: Write, override: str, path: str, message: str, hint: str
) -> None:
    found = problem(write(VALID), override)
    assert found.file.startswith("--set ")
    assert found.line == 0
    assert found.path == path
    assert message in found.message
    assert hint in found.hint
    assert "\a" not in str(found)


def test_errors_in_overrides_and_in_the_file_are_reported_together(write: Write) -> None:
    found = problems(write(VALID + "z: 1\n"), "nothing", "qqq.x=1")
    assert len(found) == 3


@pytest.fixture
def valid(write: Write) -> Path:
    return write(VALID)


@given(st.lists(PIECES, max_size=12).map("".join))
@settings(
    max_examples=200,
    deadline=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
def test_random_override_either_loads_or_raises_invalid_file(valid: Path, tail: str) -> None:
    for overrides in ([tail], [f"delay={tail}", f"services.{tail}=1", tail]):
        outcome = attempt(partial(load, valid, Plan, overrides=overrides))
        assert isinstance(outcome, Plan | InvalidFile)
