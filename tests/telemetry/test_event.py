from typing import Annotated, Any, ClassVar

import msgspec
import pytest

from foundation_lab.errors import UnknownName
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import (
    Count,
    Event,
    Label,
    Labels,
    Measurement,
    Metadata,
    OptionalSeconds,
    catalogue,
    describe,
    events,
    fields_of,
    matcher,
    resolve,
)
from foundation_lab.telemetry.event import field_values, subject_of

SEED = 11


class OrderPlaced(Event, frozen=True):
    """A customer's order was taken.

    More about it.
    """

    event_name: ClassVar[str] = "testshop.order.placed"

    service_id: Label
    from_: Label = msgspec.field(name="from")
    amount: Annotated[float, Measurement("EUR")]
    items: Labels
    waited: OptionalSeconds = None


make_class: Any = type(Event)


@pytest.fixture(autouse=True)
def own_catalogue(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep the invalid classes of these tests from other tests, whose patterns would match them."""
    monkeypatch.setattr(catalogue, "_classes", dict(catalogue._classes))


def define(**annotations: Any) -> Any:
    body = {
        "__annotations__": {"event_name": ClassVar[str], **annotations},
        "__module__": __name__,
        "__qualname__": "Defined",
        "event_name": "testshop.defined",
    }
    return make_class("Defined", (Event,), body)


def test_fields_have_public_name_type_and_unit() -> None:
    fields = {field.name: field for field in fields_of(OrderPlaced)}
    assert list(fields) == ["service_id", "from", "amount", "items", "waited"]
    assert fields["from"].attribute == "from_"
    assert (fields["amount"].unit, fields["amount"].kind) == ("EUR", "measurement")
    assert (fields["items"].type_name, fields["items"].kind) == ("tuple[str, ...]", "metadata")
    assert (fields["waited"].optional, fields["waited"].type_name) == (True, "float | None")


def test_description_is_the_first_line_of_the_docstring() -> None:
    assert describe(OrderPlaced) == "A customer's order was taken."


def test_field_values_have_public_names() -> None:
    event = OrderPlaced("shop", "home", 9.5, ("tea",))
    assert field_values(event) == {
        "service_id": "shop",
        "from": "home",
        "amount": 9.5,
        "items": ("tea",),
        "waited": None,
    }


def test_subject_is_the_field_that_names_the_emitter() -> None:
    assert subject_of(OrderPlaced) == "service_id"
    assert subject_of(define(amount=Count)) is None


def test_event_is_immutable() -> None:
    event = OrderPlaced("shop", "home", 9.5, ())
    with pytest.raises(AttributeError):
        event.amount = 1.0  # type: ignore[misc]


def test_no_event_of_the_package_can_be_changed_by_a_handler() -> None:
    classes: Any = [catalogue.get(name) for name in catalogue if name.startswith("foundation.")]
    assert len(classes) > 50
    assert [each for each in classes if not each.__struct_config__.frozen] == []


def test_defining_a_class_registers_it() -> None:
    assert catalogue["testshop.order.placed"] is OrderPlaced
    assert "testshop.order.placed" in catalogue
    assert OrderPlaced in catalogue.classes()
    assert list(catalogue) == sorted(catalogue)
    assert len(catalogue) == len(list(catalogue))


def test_redefined_class_replaces_the_old_one() -> None:
    define(amount=Count)
    second = define(amount=Count, item=Label)
    assert catalogue["testshop.defined"] is second
    assert [field.name for field in fields_of(second)] == ["amount", "item"]


def test_second_class_with_the_same_event_name_raises() -> None:
    with pytest.raises(ValueError, match=r"Thief .*'testshop\.order\.placed'.* taken by"):

        class Thief(Event, frozen=True):
            """An event with a name that is already in use."""

            event_name: ClassVar[str] = "testshop.order.placed"


@pytest.mark.parametrize("name", ["", "order", "order.", ".order", "order placed.x", "order.-"])
def test_event_name_without_dots_raises(name: str) -> None:
    with pytest.raises(ValueError, match="must be a dotted"):
        make_class("Odd", (Event,), {"event_name": name, "__module__": __name__})


def test_unmarked_field_raises_with_remedy() -> None:
    with pytest.raises(TypeError, match="'amount' of Defined is not marked"):
        fields_of(define(amount=float))


@pytest.mark.parametrize("name", ["sequence", "time", "event", "node", "process", "cause"])
def test_reserved_field_name_raises(name: str) -> None:
    with pytest.raises(ValueError, match=f"field '{name}' of .* is reserved"):
        fields_of(define(**{name: Label}))


@pytest.mark.parametrize(
    ("annotation", "message"),
    [
        (float, "is not marked"),
        (Annotated[list[int], Metadata()], "Fields of type"),
        (Annotated[tuple[int, ...], Metadata()], r"Fields of type tuple"),
    ],
)
def test_unsupported_field_type_raises_on_first_emit(annotation: object, message: str) -> None:
    sim = Simulation(seed=SEED)
    with pytest.raises(TypeError, match=message):
        sim.telemetry.emit(define(amount=annotation)(1.0))
    assert sim.telemetry.emit(OrderPlaced("shop", "home", 9.5, ())) == 0
    assert sim.recording.events["sequence"].to_list() == [0]


@pytest.mark.parametrize(
    "spelling",
    [
        events.retry.Exhausted,
        "foundation.retry.exhausted",
        "retry.exhausted",
        ("foundation", "retry", "exhausted"),
        ("retry", "exhausted"),
    ],
)
def test_event_name_accepts_class_string_or_tuple(
    spelling: type[Event] | str | tuple[str, ...],
) -> None:
    assert resolve(spelling) == "foundation.retry.exhausted"
    assert matcher(spelling)("foundation.retry.exhausted")


def test_unknown_name_error_lists_nearest_names() -> None:
    with pytest.raises(UnknownName, match=r"did you mean 'foundation\.retry\.exhausted'"):
        resolve("foundation.retry.exausted")
    with pytest.raises(UnknownName, match=r"foundation\.circuit_breaker\.state_change"):
        resolve("circuit_braker.state_change")
    with pytest.raises(UnknownName, match=r"unknown event 'testshop.order.place'"):
        _ = catalogue["testshop.order.place"]
    assert catalogue.get("testshop.order.place") is None


def test_user_event_outside_the_namespace_is_accepted() -> None:
    assert resolve("bakery.oven.lit") == "bakery.oven.lit"


def test_invalid_type_of_name_raises_type_error() -> None:
    with pytest.raises(TypeError, match="Pass an event class, a dotted string or a tuple"):
        resolve(7)  # type: ignore[arg-type]
    with pytest.raises(TypeError, match="is not a valid event name"):
        matcher(int)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("pattern", "matching", "other"),
    [
        ("foundation.retry", "foundation.retry.backoff", "foundation.request.started"),
        ("retry", "foundation.retry.backoff", "foundation.retryish.backoff"),
        ("retry.*", "foundation.retry.backoff", "foundation.retry"),
        ("*.*.exhausted", "foundation.retry.exhausted", "foundation.mabeam.x.exhausted"),
        ("**.state_change", "foundation.mabeam.agent.state_change", "foundation.retry.backoff"),
        ("**", "anything.at_all", ""),
        ("foundation.**.started", "foundation.service.started", "foundation.service.stopped"),
        ("mabeam.**", "foundation.mabeam.agent.registered", "foundation.retry.backoff"),
        ("retry.attempt_*", "foundation.retry.attempt_start", "foundation.retry.backoff"),
        ("bakery", "bakery.oven.lit", "bakeryoven.lit"),
        ("bakery.**", "bakery.oven.lit", "foundation.bakery.lit"),
    ],
)
def test_patterns_match_whole_segments(pattern: str, matching: str, other: str) -> None:
    test = matcher(pattern)
    assert test(matching)
    assert not other or not test(other)


def test_class_as_pattern_matches_only_its_event() -> None:
    test = matcher(events.service.Started)
    assert test("foundation.service.started")
    assert not test("foundation.service.started.twice")


def test_pattern_without_possible_match_raises() -> None:
    with pytest.raises(UnknownName, match="retry"):
        matcher("foundation.rety.*")
    with pytest.raises(ValueError, match="empty segment"):
        matcher("foundation..retry")


@pytest.mark.parametrize(
    "name", ["shop.retry.exhausted", "app.circuit_breaker.state_change", "testshop.order.replaced"]
)
def test_similar_user_event_names_are_accepted(name: str) -> None:
    assert resolve(name) == name


@pytest.mark.parametrize("name", ["retri.exhausted", "circuit_braker.state_change", "retry.bakoff"])
def test_misspelt_name_without_namespace_raises(name: str) -> None:
    with pytest.raises(UnknownName, match="did you mean 'foundation"):
        resolve(name)
    with pytest.raises(UnknownName, match="did you mean 'foundation"):
        matcher(name)
