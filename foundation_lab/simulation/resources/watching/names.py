"""Names for resources, from the variables of the model that hold them.

The search only reads variables, attributes and built-in collections; it runs no code of the model.
"""

from __future__ import annotations

import os
import sys
from collections import Counter, defaultdict, deque
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from enum import Enum
from functools import lru_cache
from itertools import islice
from numbers import Real
from pathlib import Path
from types import CodeType, FrameType, FunctionType, MemberDescriptorType, MethodType, ModuleType
from typing import Any, Final, TypeAlias

import simpy

from foundation_lab._user_code.own_code import PRODUCT

Route: TypeAlias = tuple[str, ...]
"""The way from a variable to an object, such as ``("clinic", "wards[2]", "beds")``."""

MOST_FRAMES: Final = 6
"""The callers that are searched: enough for a constructor in a comprehension in a constructor."""

DEEPEST: Final = 5
"""The most attributes and indexes between a variable and a resource."""

MOST_OBJECTS: Final = 3000
"""The objects of one scope that are searched; a notebook's variables may hold millions."""

MOST_ITEMS: Final = 100
"""The items of a collection that are searched, beside one for each resource."""

MOST_SEARCHES: Final = 50
"""The searches for one line of code. A model that gives each customer a store would otherwise
spend its time here; later resources of that line get the name of the last one, with a number."""

_ENGINES: Final = (f"{Path(__file__).parents[3]}{os.sep}", f"{Path(simpy.__file__).parent}{os.sep}")
_WITHOUT_RESOURCES: Final = (
    str, bytes, int, float, type(None), ModuleType, FunctionType, MethodType, simpy.Event,
)  # fmt: skip


class CreationSite:
    """A new resource, and the code of the model that created it.

    Attributes:
        frames: The calls that led to it, the innermost first.
        calls: The file and the position in it of each.
    """

    def __init__(self, resource: object, kind: str) -> None:
        self.resource = resource
        self.kind = kind
        self.frames = list(islice(_frames_of_model(resource), MOST_FRAMES))
        self.calls = tuple(
            (each.f_code.co_filename, _position(each.f_code, each.f_lasti)) for each in self.frames
        )
        self._line = self.frames[0].f_lineno if self.frames else None

    @property
    def place(self) -> str:
        """The name of a resource that no variable holds: kind, function and line."""
        if not self.frames:
            return self.kind
        code = self.frames[0].f_code
        function = "" if code.co_name.startswith("<") else f" of {code.co_name}"
        return f"{self.kind} in line {self._line}{function}"


class ResourceNames:
    """Gives each resource of one run a name of its own."""

    def __init__(self) -> None:
        self._given: Counter[str] = Counter()
        self._searches: Counter[object] = Counter()
        self._last: dict[object, str] = {}

    def of(self, origins: Sequence[CreationSite]) -> list[str]:
        """Return names for new resources.

        A name is the resource's attribute `name`, or else the shortest end of a route that leads
        to no other new resource: ``nurse``, ``triage.staff``, ``lanes[2].till``.
        """
        self._searches.update({origin.calls for origin in origins})
        sought = [each for each in origins if self._searches[each.calls] <= MOST_SEARCHES]
        found = _variables(sought)
        names = []
        for origin in origins:
            own = dict(attributes_of(origin.resource)).get("name")
            name = own if isinstance(own, str) and own else found.get(origin)
            name = self._last[origin.calls] = name or self._last.get(origin.calls, origin.place)
            self._given[name] += 1
            names.append(name if self._given[name] == 1 else f"{name} #{self._given[name]}")
        return names


def is_of_model(code: CodeType) -> bool:
    """Return whether code belongs neither to this package nor to SimPy."""
    return not code.co_filename.startswith(_ENGINES)


def _frames_of_model(resource: object) -> Iterator[FrameType]:
    """Yield the callers of a resource's constructors, up to the code that runs the model."""
    frame: FrameType | None = sys._getframe(1)
    while frame and (not is_of_model(frame.f_code) or _constructs(frame, resource)):
        frame = frame.f_back
    while frame and is_of_model(frame.f_code):
        yield frame
        frame = None if frame.f_code.co_name == "<module>" else frame.f_back


@lru_cache(maxsize=256)
def _position(code: CodeType, offset: int) -> object:
    """Return the lines and columns of an instruction, which has two bytes."""
    return next(islice(code.co_positions(), offset // 2, None), None)


def _constructs(frame: FrameType, resource: object) -> bool:
    return _is_constructor(frame) and frame.f_locals.get("self") is resource


def _is_constructor(frame: FrameType) -> bool:
    return frame.f_code.co_name in {"__init__", "__post_init__"}


def _variables(origins: Sequence[CreationSite]) -> dict[CreationSite, str]:
    """Return the best name of each resource that a variable leads to."""
    wanted = {id(origin.resource) for origin in origins}
    in_frame: dict[FrameType, dict[int, list[Route]]] = {}
    made_at = Counter(origin.calls for origin in origins)
    choices: dict[CreationSite, list[str]] = {}
    for origin in origins:
        routes = []
        # The caller of a constructor knows more than `self`, such as the place in a list.
        for frame in sorted(origin.frames, key=_is_constructor):
            if frame not in in_frame:
                in_frame[frame] = _routes(frame.f_locals, wanted)
            routes += in_frame[frame][id(origin.resource)]
            if routes and len(origins) == 1:  # no other resource can claim the first name
                break
        if not routes and origin.frames:
            routes = _routes(origin.frames[0].f_globals, wanted)[id(origin.resource)]
        if made_at[origin.calls] > 1:  # the variable of the loop still holds the last one
            routes.sort(key=lambda route: not _has_index(route))
        choices[origin] = list(dict.fromkeys(name for route in routes for name in _ends(route)))
    claims = Counter(name for names in choices.values() for name in names)
    return {
        origin: next((name for name in names if claims[name] == 1), names[0])
        for origin, names in choices.items()
        if names
    }


def _has_index(route: Route) -> bool:
    return any(step.endswith("]") for step in route)


def _ends(route: Route) -> Iterator[str]:
    """Yield the ends of a route, the shortest first.

    An index always stays, so that ``lanes[0].till`` has the same name with one lane as with two.
    """
    steps = route[1:] if route[0] == "self" and route[1:] else route
    indexed = (place for place, step in enumerate(steps) if step.endswith("]"))
    for first in range(next(indexed, len(steps) - 1), -1, -1):
        yield ".".join(steps[first:])


def _routes(variables: Mapping[str, Any], wanted: Collection[int]) -> dict[int, list[Route]]:
    """Return the routes to the objects with the wanted ids, the shortest first."""
    found: dict[int, list[Route]] = defaultdict(list)
    seen: set[tuple[int, bool]] = set()
    # IPython keeps the results of cells in `_`, `_3` and `Out`.
    pending: deque[tuple[Route, Any, int]] = deque(
        ((name,), value, 0)
        for name, value in list(variables.items())
        if name.strip("_0123456789") not in {"", "Out", "oh"} and not name.startswith(("__", "."))
    )
    room = MOST_OBJECTS + MOST_ITEMS * len(wanted)
    while pending:
        route, value, depth = pending.popleft()
        if id(value) in wanted:
            found[id(value)].append(route)
        visit = (id(value), _has_index(route))
        if depth == DEEPEST or room <= 0 or visit in seen or not _may_hold_resources(value):
            continue
        seen.add(visit)
        for longer, part in islice(_parts(route, value), MOST_ITEMS + len(wanted)):
            if not issubclass(type(part), _WITHOUT_RESOURCES):
                pending.append((longer, part, depth + 1))
                room -= 1
    return found


def _may_hold_resources(value: object) -> bool:
    kind = type(value)
    is_own = str(kind.__module__).startswith(f"{PRODUCT}.")
    return issubclass(kind, simpy.Environment) or not (
        is_own or issubclass(kind, _WITHOUT_RESOURCES)
    )


def _parts(route: Route, value: Any) -> Iterator[tuple[Route, Any]]:
    """Yield the attributes and items of an object, with their routes."""
    kind = type(value)
    for name, part in attributes_of(value):
        yield (*route, name), part
    items: Iterator[tuple[object, Any]] = iter(())
    if issubclass(kind, dict):
        items = ((_key_text(key, at), item) for at, (key, item) in enumerate(dict.items(value)))
    elif issubclass(kind, tuple) and hasattr(kind, "_fields"):
        for name, part in zip(value._fields, value, strict=False):
            yield (*route, name), part
    elif base := next((each for each in (list, tuple, deque) if issubclass(kind, each)), None):
        items = enumerate(base.__iter__(value))
    for key, item in items:
        yield (*route[:-1], f"{route[-1]}[{key}]"), item


def attributes_of(value: object) -> Iterator[tuple[str, Any]]:
    """Yield the stored attributes of an object or a class, without calling properties."""
    stored: dict[Any, Any] = {}
    with suppress(AttributeError, TypeError):
        is_class = issubclass(type(value), type)
        stored |= vars(value) if is_class else object.__getattribute__(value, "__dict__")
    for cls in type(value).__mro__:
        for name, slot in vars(cls).items() if "__slots__" in vars(cls) else ():
            if isinstance(slot, MemberDescriptorType):
                with suppress(AttributeError):
                    stored[name] = slot.__get__(value)
    hidden = "_" if issubclass(type(value), simpy.Environment) else "__"
    for name, part in stored.items():
        if isinstance(name, str) and not name.startswith(hidden):
            yield name, part


def _key_text(key: object, position: int) -> str:
    """Return a key as text; its position if the text could hold an address in memory."""
    if isinstance(key, Enum):
        return key.name
    if isinstance(key, tuple):
        return ", ".join(_key_text(part, position) for part in key)
    return str(key) if isinstance(key, str | Real) else str(position)
