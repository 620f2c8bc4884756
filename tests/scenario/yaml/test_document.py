"""Loading files into a model, unreadable files, and the JSON Schema of a model."""

from __future__ import annotations

import json
import pickle
from datetime import date
from typing import TYPE_CHECKING

import pytest
from hypothesis import HealthCheck, given, settings, strategies as st

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.yaml.document import read_yaml, schema
from tests.scenario.yaml.plans import (
    PIECES,
    VALID,
    Backend,
    Cache,
    Colour,
    Fault,
    Plan,
    attempt,
    load,
    problem,
    refusal,
)

if TYPE_CHECKING:
    from pathlib import Path

    from tests.scenario.yaml.plans import Write


def test_valid_file_is_loaded_into_the_model(write: Write) -> None:
    plan = load(write(VALID), Plan)
    assert plan.services == {
        "db": Backend(kind="backend", concurrency=4),
        "front": Cache(kind="cache", size=10),
    }
    assert plan.faults == [Fault(start=1.0, end=2.5)]


def test_tuples_enums_dates_and_integer_keys_are_converted(write: Write) -> None:
    more = "weights: [1, 0.5]\nquantiles: {50: 0.1}\ncolour: blue\nday: 2001-02-03\n"
    plan = load(write(VALID + more), Plan)
    assert plan.weights == (1.0, 0.5)
    assert plan.quantiles == {50: 0.1}
    assert plan.colour is Colour.BLUE
    assert plan.day == date(2001, 2, 3)


# Unreadable files


def test_missing_file_is_reported_with_a_similar_file_name(write: Write) -> None:
    path = write(VALID)
    found = problem(path.with_name("plam.yaml"))
    assert found.message == "No such file"
    assert found.hint == "did you mean 'plan.yaml'?"
    assert found.line == 0
    assert problem(path.with_name("Plan.yml")).hint == "did you mean 'plan.yaml'?"
    assert problem(path.with_name("other.yaml")).hint == "check the path"
    assert problem(path / "x" / "y").message.startswith("Cannot read the file")
    assert problem(path.with_name("x") / "y").hint == "check the path"


def test_folder_is_rejected(tmp_path: Path) -> None:
    assert problem(tmp_path).message == "Expected a file, got a directory"


def test_file_name_with_a_null_character_is_rejected(tmp_path: Path) -> None:
    assert problem(tmp_path / "a\0b").message.startswith("Cannot read the file: ")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_every_unicode_encoding_is_supported(tmp_path: Path, encoding: str) -> None:
    path = tmp_path / "plan.yaml"
    path.write_bytes("name: café".encode(encoding))
    assert read_yaml(path).data == {"name": "café"}


def test_invalid_utf_8_is_reported_with_its_position(tmp_path: Path) -> None:
    path = tmp_path / "latin.yaml"
    path.write_bytes("a: 1\nb: é".encode("latin-1"))
    found = problem(path)
    assert (found.line, found.column) == (2, 4)
    assert found.message == "The file is not valid UTF-8 (byte 0xe9)"


def test_byte_order_mark_is_ignored(tmp_path: Path) -> None:
    path = tmp_path / "marked.yaml"
    path.write_bytes(b"\xef\xbb\xbf" + VALID.encode())
    assert load(path, Plan).services


def test_file_above_1_mb_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "large.yaml"
    path.write_bytes(b"#" * 1_000_001)
    assert problem(path).message == "The file is larger than 1 MB"


# Errors


def test_invalid_file_error_can_be_pickled() -> None:
    error = InvalidFile(refusal("a: !x 1"), refusal("b: !y 1"))
    copy = pickle.loads(pickle.dumps(error))
    assert copy.problems == error.problems
    assert str(copy) == str(error)


def test_invalid_file_error_can_be_created_from_a_message() -> None:
    error = InvalidFile("rows.csv: no column 'time'")
    assert str(error) == "rows.csv: no column 'time'"
    assert error.problems == ("rows.csv: no column 'time'",)
    assert str(pickle.loads(pickle.dumps(error))) == str(error)


# Schemas


def test_schema_accepts_valid_files_only() -> None:
    jsonschema = pytest.importorskip("jsonschema")
    made = schema(Plan)
    assert made["$schema"] == "https://json-schema.org/draft/2020-12/schema"
    assert made["title"] == "Plan"
    assert made["description"] == "A plan for a test."
    described = made["$defs"]["Backend"]["properties"]["concurrency"]
    assert described["description"] == "Requests served at once."
    jsonschema.Draft202012Validator.check_schema(made)
    validator = jsonschema.Draft202012Validator(json.loads(json.dumps(made)))
    assert validator.is_valid(read_yaml(VALID).data)
    assert not validator.is_valid(read_yaml("services: {db: {kind: x}}").data)


# Random changes

EDIT = st.tuples(st.integers(0, len(VALID)), st.integers(0, 12), PIECES | st.text(max_size=3))
SMALL = "services: {db: {kind: backend, concurrency: 4}}\nfaults: [{start: 1}]\n"


@given(st.sampled_from([VALID, SMALL]), st.lists(EDIT, min_size=1, max_size=5))
@settings(
    max_examples=300,
    deadline=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
def test_modified_file_either_loads_or_raises_invalid_file(
    write: Write, text: str, edits: list[tuple[int, int, str]]
) -> None:
    for start, length, piece in edits:
        text = text[:start] + piece + text[start + length :]
    assert isinstance(attempt(lambda: load(write(text), Plan)), Plan | InvalidFile)


def test_changes_of_a_document_do_not_reach_the_next_one_with_the_same_text() -> None:
    text = "services: {db: {slots: [1]}}"
    first = read_yaml(text)
    first.data["services"]["db"]["slots"].append(2)
    first.overridden("services.db.slots[0]=3").overridden("services.api={}")
    assert read_yaml(text).data == {"services": {"db": {"slots": [1]}}}
