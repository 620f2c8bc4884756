"""Messages about files that the model rejects."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest
from pydantic import model_validator
from pydantic_core import PydanticCustomError

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.yaml.diagnostics import dotted
from tests.scenario.yaml.plans import VALID, Fault, Strict, problem, problems, where

if TYPE_CHECKING:
    from typing import Self

    from tests.scenario.yaml.plans import Write


def test_all_errors_are_reported_together_in_file_order(write: Write) -> None:
    text = "services:\n  db: {kind: backend, concurrency: 0}\n  x: {kind: none}\nenabled: 5\nz: 1\n"
    assert [where(found) for found in problems(write(text))] == [
        (2, 36, "services.db.concurrency"),
        (3, 13, "services.x.kind"),
        (4, 10, "enabled"),
        (5, 1, "z"),
    ]


def test_unknown_key_is_reported_at_its_position_with_a_suggestion(write: Write) -> None:
    path = write("services:\n  db:\n    kind: backend\n    concurrency: 1\n    concurency: 4\n")
    found = problem(path)
    assert where(found) == (5, 5, "services.db.concurency")
    assert found.value == "4"
    assert found.known == ("kind", "concurrency", "backend")
    assert str(found) == (
        f"{path}:5:5: services.db.concurency: Unknown key 'concurency'. Did you mean "
        "'concurrency'?\n    Available: kind, concurrency, backend"
    )


def test_unknown_key_without_a_similar_key_should_be_removed(write: Write) -> None:
    assert problem(write(VALID + "qqq: 1\n")).hint == "remove it"


def test_missing_key_is_reported_at_its_mapping_with_a_description(write: Write) -> None:
    found = problem(write("services:\n  db:\n    kind: backend\n"))
    assert where(found) == (3, 5, "services.db.concurrency")
    assert found.message == "Required key 'concurrency' is missing"
    assert found.hint == "add it (Requests served at once)"
    assert found.value == ""


def test_unknown_kind_is_reported_with_a_suggestion(write: Write) -> None:
    found = problem(write("services:\n  db: {kind: bakend}\n"))
    assert where(found) == (2, 14, "services.db.kind")
    assert found.message == "Unknown kind 'bakend'"
    assert found.hint == "did you mean 'backend'?"
    assert found.known == ("backend", "cache")


def test_missing_kind_is_reported_with_the_known_kinds(write: Write) -> None:
    found = problem(write("services:\n  db: {concurrency: 1}\n"))
    assert where(found) == (2, 7, "services.db.kind")
    assert found.message == "Required key 'kind' is missing"
    assert found.known == ("backend", "cache")


@pytest.mark.parametrize(
    "service", ["{kind:backend,concurrency:1}", "{kind: backend,concurrency:1}"]
)
def test_missing_space_after_a_colon_is_reported(write: Write, service: str) -> None:
    found = problems(write(f"services:\n  db: {service}\n"))
    assert {each.hint for each in found} == {"add a space after the colon"}


def test_invalid_literal_is_reported_with_a_suggestion(write: Write) -> None:
    found = problem(write("services:\n  x: {kind: cache, size: 1, policy: rndom}\n"))
    assert where(found) == (2, 37, "services.x.policy")
    assert found.hint == "did you mean 'random'?"
    assert found.known == ("least_recent", "random")


@pytest.mark.parametrize(
    ("line", "message", "hint"),
    [
        ("enabled: yes", "Expected true or false, got 'yes'", "use true"),
        ("enabled: off", "Expected true or false, got 'off'", "use false"),
        ("enabled:", "Expected true or false, got null", "set a value"),
        ("name: 5", "Expected a string, got 5", "put it in quotes"),
        ("name: false", "Expected a string, got false", "put it in quotes"),
        ("name: A", "Expected a string matching the pattern ^[a-z]+$, got 'A'", ""),
        ("step: 1.5", "Expected an integer, got 1.5", ""),
        ("step: 2.0", "Expected an integer, got 2.0", "write it without .0"),
        ("step: '2'", "Expected an integer, got '2'", "without quotes"),
        ("step: 1_000", "Expected an integer, got '1_000'", "underscores"),
        ("step: 20ms", "Expected an integer, got '20ms'", "not a duration"),
        ("step: 0,5", "Expected an integer, got '0,5'", "use a decimal point"),
        ("step: true", "Expected an integer, got true", ""),
        ("step: 3", "Expected a multiple of 2, got 3", ""),
        ("step: 102", "Expected at most 100, got 102", ""),
        ("faults: 5", "Expected a list, got 5", "[5]"),
        ("faults: db,db", "Expected a list, got 'db,db'", "write it as a list: [db, db]"),
        ("faults: {start: 1}", "Expected a list, got {'start': 1}", "dash"),
        ("faults: [{start: -1}]", "Expected at least 0, got -1", ""),
        ("faults: [1, 2, 3, 4, 5]", "Expected 4 or fewer entries, got [1, 2, 3, ...]", ""),
        ("faults: [5]", "Expected a mapping, got 5", ""),
        ("faults: [[]]", "Expected a mapping, got []", "without dashes"),
        ("faults: [{start: 3, end: 2}]", "end must come after start", ""),
        ("weights: {}", "Expected a list, got {}", "dash"),
        ("weights: [1, x]", "Expected a number, got 'x'", ""),
        ("colour: rad", "Expected one of the values below, got 'rad'", "did you mean 'red'?"),
        ("delay: fast", "Expected a number or a mapping, got 'fast'", ""),
        ("delay: {kind: exponential, mean: .inf}", "Expected a finite number, got inf", ""),
        ("limit: [1]", "Expected one of the values below or an integer, got [1]", ""),
        ("quantiles: {x: 1}", "Expected an integer, got 'x'", ""),
    ],
)
def test_invalid_value_is_reported_with_the_expected_type_and_a_hint(
    write: Write, line: str, message: str, hint: str
) -> None:
    found = problem(write(f"services: {{}}\n{line}\n"))
    assert found.message == message
    assert hint in found.hint
    assert found.line == 2


def test_other_validation_errors_keep_the_message_of_pydantic(write: Write) -> None:
    found = problem(write("services: {}\nday: soon\n"))
    assert found.message.startswith("The value should be a valid date")
    assert found.message.endswith(", got 'soon'")


def test_invalid_key_is_reported_at_the_position_of_the_key(write: Write) -> None:
    found = problem(write("services: {}\nquantiles: {50: 1, x: 1}\n"))
    assert where(found) == (2, 20, "quantiles.x")


def test_only_the_error_of_the_matching_union_member_is_reported(write: Write) -> None:
    found = problem(write("services: {}\ndelay: {kind: exponential}\n"))
    assert where(found) == (2, 8, "delay.mean")


def test_path_is_correct_if_a_key_has_the_name_of_its_kind(write: Write) -> None:
    text = "services:\n  db: {kind: backend, concurrency: x, backend: {concurrency: x}}\n"
    assert [found.path for found in problems(write(text))] == [
        "services.db.concurrency",
        "services.db.backend.concurrency",
    ]


def test_missing_key_beside_nan_is_reported_with_its_path(write: Write) -> None:
    found = problem(write("services: {}\nfaults: [{end: .nan}]\n"))
    assert found.path == "faults[0].start"


def test_keys_with_special_characters_are_quoted_in_paths(write: Write) -> None:
    found = problem(write('services:\n  "db.eu": {kind: cache, size: x}\n'))
    assert found.path == 'services["db.eu"].size'
    assert dotted(("a", 'say "x"\n', 1)) == r'a["say \"x\"\n"][1]'


def test_long_value_is_shortened_to_one_line(write: Write) -> None:
    found = problem(write(f'services: {{}}\nstep: "{"many words " * 50}\\n"\n'))
    assert len(found.value) < 70
    assert "\n" not in str(found)


def test_messages_contain_no_pydantic_terms(write: Write) -> None:
    text = "services: {a: 1, b: {}, c: {kind: x}}\nfaults: x\ndelay: x\nname: 1\nx: 1\nday: x\n"
    told = str(InvalidFile(*problems(write(text)))).lower()
    for jargon in ("pydantic", "http", "input", "discriminator", "extra", "tagged-union"):
        assert jargon not in told


class Pair(Strict):
    first: Fault
    names: list[str]

    @model_validator(mode="after")
    def _names_are_known(self) -> Self:
        wrong = [
            (("names", number), f"nobody is called {name!r}")
            for number, name in enumerate(self.names)
            if name != "ada"
        ]
        if wrong:
            raise PydanticCustomError("names", "some names are unknown", {"problems": wrong})
        return self


class Pairs(Strict):
    pairs: dict[str, Pair]


def test_validator_can_report_several_problems_with_their_positions(write: Write) -> None:
    text = "pairs:\n  x:\n    first: {start: 1}\n    names: [bob, ada, eve]\n"
    first, second = problems(write(text), model=Pairs)
    assert where(first) == (4, 13, "pairs.x.names[0]")
    assert where(second) == (4, 23, "pairs.x.names[2]")
    assert second.message == "nobody is called 'eve'"
    assert second.value == "'eve'"
