"""The public interface as data: Python names, commands with their options, and events.

`described` returns the current interface, `lost` compares it with that of a release. Objects are
found by the imports that README.md, the docs and the notebooks show, so modules can move as long as
these imports work.
"""

from __future__ import annotations

import inspect
import json
import re
from enum import Enum
from importlib import import_module
from inspect import Parameter, Signature
from types import ModuleType
from typing import TYPE_CHECKING, Any, TypeAlias

from typer.main import get_command
from typer.testing import CliRunner

from foundation_lab.cli import app

if TYPE_CHECKING:
    from collections.abc import Iterator

Facts: TypeAlias = dict[str, Any]

MODULES: dict[str, tuple[str, ...]] = {
    "foundation_lab": (),
    "foundation_lab.agents": (),
    "foundation_lab.agents.protocols": (),
    "foundation_lab.alerting": (),
    "foundation_lab.analytics": (),
    "foundation_lab.errors": (),
    "foundation_lab.experiments.results": ("Results",),
    "foundation_lab.experiments.search": ("Found",),
    "foundation_lab.formats": (),
    "foundation_lab.lab": (),
    "foundation_lab.learning": (),
    "foundation_lab.recording.recording": ("Recording",),
    "foundation_lab.reporting": (),
    "foundation_lab.reporting.charts": (),
    "foundation_lab.reporting.views": (),
    "foundation_lab.scenario.load": ("load_scenario",),
    "foundation_lab.services": (),
    "foundation_lab.simulation.engine": ("Simulation",),
    "foundation_lab.telemetry": (),
    "foundation_lab.testing": (),
}
"""Modules that users import, with the names that the docs show; an empty tuple means all names."""


# -- current interface ---------------------------------------------------------------------------


def described() -> Facts:
    """Return the current interface: Python names, commands with options, events with fields."""
    names: Facts = {}
    homes: dict[int, str] = {}
    for module, shown in MODULES.items():
        for name, value in _public(import_module(module), shown):
            _describe(f"{module}.{name}", value, names, homes)
    return {"names": names, "commands": _commands(), "events": _events()}


def _public(module: ModuleType, shown: tuple[str, ...] = ()) -> Iterator[tuple[str, Any]]:
    """Yield the public names of a module with their values, without its internal imports."""
    exported = shown or getattr(module, "__all__", ())
    for name in sorted(exported or vars(module)):
        value = getattr(module, name)
        if exported or (
            not name.startswith("_") and getattr(value, "__module__", "") == module.__name__
        ):
            yield name, value


def _describe(path: str, value: Any, names: Facts, homes: dict[int, str]) -> None:
    """Add an object to `names`; a repeated object is stored as the path of its first occurrence."""
    if path in names:
        return
    if id(value) in homes:
        names[path] = homes[id(value)]
        return
    homes[id(value)] = path
    if isinstance(value, ModuleType):
        names[path] = {}
        for name, inner in _public(value):
            _describe(f"{path}.{name}", inner, names, homes)
    elif inspect.isclass(value):
        names[path] = {"call": _call(value), "members": _members(value)}
    elif callable(value):
        names[path] = {"call": _call(value)}
    else:
        names[path] = {"members": _members(type(value))}


def _members(cls: type) -> dict[str, str | None]:
    """Return the public methods of a class with their signatures, and its attributes with None.

    Members inherited from SimPy and attributes listed in a docstring are included.
    """
    members: dict[str, str | None] = {}
    for base in cls.__mro__:
        if base.__module__.startswith(("foundation_lab", "simpy")):
            for name in (*vars(base), *_documented_attributes(base)):
                if not name.startswith("_"):
                    member = inspect.getattr_static(cls, name, None)
                    member = getattr(member, "__func__", member)
                    if type(member).__module__ == "foundation_lab._core._compiled":
                        member = member.__wrapped__
                    members[name] = _call(member) if inspect.isfunction(member) else None
    return members


def _documented_attributes(cls: type) -> list[str]:
    """Return the names below ``Attributes:`` in the docstring of a class."""
    _, _, rest = inspect.cleandoc(cls.__doc__ or "").partition("\nAttributes:\n")
    return re.findall(r"^    (\w+): ", rest.partition("\n\n")[0], re.MULTILINE)


def _call(value: Any) -> str | None:
    """Return a signature as text, without annotations and with 0 in place of every default."""
    if inspect.isclass(value) and issubclass(value, Enum):
        return None  # the signature depends on the version of Python
    if hasattr(value, "__struct_fields__"):  # msgspec reads annotations that only mypy can resolve
        signature = _signature_of_struct(value)
    else:
        try:
            signature = inspect.signature(value)
        except ValueError:  # a class without an __init__ of its own, such as an exception
            return None
    plain = [
        each.replace(annotation=each.empty, default=each.empty if each.default is each.empty else 0)
        for each in signature.parameters.values()
    ]
    return str(Signature(plain))


def _signature_of_struct(cls: Any) -> Signature:
    fields, defaults = cls.__struct_fields__, cls.__struct_defaults__
    required = len(fields) - len(defaults)
    parameters = [
        Parameter(
            name,
            Parameter.POSITIONAL_OR_KEYWORD
            if name in cls.__match_args__
            else Parameter.KEYWORD_ONLY,
            default=Parameter.empty if number < required else 0,
        )
        for number, name in enumerate(fields)
    ]
    return Signature(sorted(parameters, key=lambda each: each.kind))


def _commands() -> Facts:
    """Return the options and the numbers of required and possible arguments of each command."""
    commands: Facts = {}
    for name, command in getattr(get_command(app), "commands", {}).items():
        arguments = [each for each in command.params if each.param_type_name == "argument"]
        options = [each for each in command.params if each not in arguments]
        commands[name] = {
            "options": sorted(
                flag for each in options for flag in (*each.opts, *each.secondary_opts)
            ),
            "required": sum(each.required for each in command.params),
            "arguments": len(arguments),
        }
    return commands


def _events() -> Facts:
    """Return the fields of each event with their kind and unit."""
    listed = json.loads(CliRunner().invoke(app, ["events", "--json"]).stdout)
    return {
        event["name"]: {
            field["name"]: f"{field['kind']} ({field['unit']})" for field in event["fields"]
        }
        for event in listed
        if event["name"].startswith("foundation.")  # without events that the program defined
    }


# -- comparison with a release -------------------------------------------------------------------


def lost(released: Facts, today: Facts) -> Iterator[str]:
    """Yield one message per incompatibility of the current interface with the released one."""
    for path in released["names"]:
        if path not in today["names"]:
            yield f"{path} is gone"
        else:
            was, now = _resolved(path, released["names"]), _resolved(path, today["names"])
            yield from _lost_of_object(path, was, now)
    for name, was in released["commands"].items():
        now = today["commands"].get(name)
        yield from _lost_of_command(name, was, now) if now else (f"command {name} is gone",)
    for event, fields in released["events"].items():
        now = today["events"].get(event, {})
        for field, kind in fields.items():
            if now.get(field) != kind:
                yield f"event {event}: {field} was a {kind}, now it is {now.get(field)}"


def _resolved(path: str, names: Facts) -> Facts:
    facts: Facts | str = names[path]
    return _resolved(facts, names) if isinstance(facts, str) else facts


def _lost_of_object(path: str, was: Facts, now: Facts) -> Iterator[str]:
    if why := refused(was.get("call"), now.get("call")):
        yield f"{path}: {why}"
    members = now.get("members", {})
    for name, call in was.get("members", {}).items():
        if name not in members:
            yield f"{path}.{name} is gone, or no docstring lists it"
        elif why := refused(call, members[name]):
            yield f"{path}.{name}: {why}"


def _lost_of_command(name: str, was: Facts, now: Facts) -> Iterator[str]:
    for option in was["options"]:
        if option not in now["options"]:
            yield f"command {name}: {option} is gone"
    if now["required"] > was["required"] or now["arguments"] < was["arguments"]:
        yield f"command {name}: takes other arguments"


def refused(released: str | None, today: str | None) -> str | None:
    """Return why a call that the released signature allows would now fail or change its meaning.

    The shortest and the longest call are tried, each with positional and with keyword arguments.
    Removed parameters are accepted if the current signature has ``**kwargs``. The result is None if
    the signatures are compatible.
    """
    if released is None or today is None:
        return None
    was, now = _parsed(released), _parsed(today)
    for kind in (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD):
        if _has(was, kind) and not _has(now, kind):
            return f"{today} takes no {kind.description} arguments"
    named = [each for each in was.parameters.values() if not each.kind.name.startswith("VAR_")]
    required = [each for each in named if each.default is each.empty]
    for passed in (required, named):
        for by_name in (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY):
            args = [each.name for each in passed if each.kind < by_name]
            kwargs = {each.name: each.name for each in passed if each.kind >= by_name}
            try:
                bound = now.bind(*args, **kwargs).arguments
            except TypeError as error:
                return f"{released} has become {today}: {error}"
            if moved := [name for name in args if bound.get(name, name) != name]:
                return f"{released} has become {today}: {moved[0]} has another place"
    return None


def _has(signature: Signature, kind: Any) -> bool:
    return any(each.kind is kind for each in signature.parameters.values())


def _parsed(text: str) -> Signature:
    """Parse the text of a signature that `_call` returned, by evaluating a lambda with it."""
    return inspect.signature(eval(f"lambda {text[1:-1]}: None"))
