"""Sections of a scenario file that are derived from the signature of a class or function.

Names, types, limits, defaults and descriptions of the keys come from the arguments. The text of
each annotation is evaluated with `FILE_TYPES`, which maps type names to types of values in a file.
"""

# No postponed annotations: pydantic would evaluate those of a base class for each subclass.

import re
from collections.abc import Callable
from functools import cache
from inspect import Parameter, cleandoc, get_annotations, signature
from math import inf
from types import GenericAlias, new_class
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, Literal, Self, cast, get_args

from pydantic import AliasChoices, BeforeValidator, Field, model_validator
from pydantic_core import PydanticCustomError

from foundation_lab.scenario.sections.base import section
from foundation_lab.scenario.sections.base.deferred import by_kind
from foundation_lab.scenario.sections.base.section import Section
from foundation_lab.scenario.sections.base.table_section import tables_in
from foundation_lab.scenario.yaml.names import RENAMED_KEYS
from foundation_lab.units import quantities

QUANTITIES = quantities.__annotations__.keys() & vars(section).keys()


class _Row:
    """A tuple that is written as a list.

    Pydantic converts lists in JSON itself, but not in the result of a validator, such as a preset.
    """

    def __class_getitem__(cls, entries: Any) -> Any:
        as_tuple = BeforeValidator(lambda row: tuple(row) if isinstance(row, list) else row)
        return Annotated[GenericAlias(tuple, entries), as_tuple]


FILE_TYPES: dict[str, Any] = {
    "Literal": Literal,
    "Mapping": dict,
    "Sequence": list,
    "tuple": _Row,
    "float": section.Finite,
    **{name: getattr(section, name) for name in QUANTITIES},
}
"""The type of a value in a scenario file, by the name of the argument's type in an annotation."""

ONLY_IN_PYTHON = {"Simulation", "NodeClock", "Callable", "Iterable", "str"}
"""Arguments with one of these types have no key, unless the section declares it."""

Converter = Callable[[Any, Any], Any]
"""Returns the argument for a value of the file, given the services that have been built."""

CONVERTERS: dict[str, Converter] = {
    "Callable": lambda value, _: getattr(value, "build", None) or built_value(value)
}
"""Functions that convert a value of the file to an argument; by default `built_value`."""


def register_type(name: str, file_type: Any, converter: Converter | None = None) -> None:
    """Declare how scenario files represent a type.

    Args:
        name: The name of the type in annotations.
        file_type: The type of the value in a file.
        converter: Converts this value to the argument; `built_value` by default.
    """
    FILE_TYPES[name] = file_type
    if converter is not None:
        CONVERTERS[name] = converter


def built_value(value: Any, _: object = None) -> Any:
    """Return the argument for a value of the file: sections are built, other values unchanged."""
    if isinstance(value, list | tuple):
        return type(value)(built_value(each) for each in value)
    return value.build() if hasattr(value, "build") else value


class Derived(Section):
    """Base class of sections that are derived from a class or function, given as `of`."""

    # The types are not in the annotations, which pydantic examines again for each subclass.
    origins: ClassVar = cast("tuple[Callable[..., Any], ...]", ())
    """The constructor, and other functions whose arguments have keys."""
    converters: ClassVar = cast("dict[Callable[..., Any], dict[str, Converter]]", {})
    """Functions that convert values of the file to arguments, by origin and argument."""
    file_types: ClassVar = cast("dict[str, Any]", {})
    """Types that this section has in addition to `FILE_TYPES`."""

    if TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            """Return the value of a key; type checkers do not see keys derived from arguments."""

    def __init_subclass__(
        cls,
        *,
        of: Callable[..., Any] | None = None,
        also: tuple[Callable[..., Any], ...] = (),
        without: tuple[str, ...] = (),
        **options: Any,
    ) -> None:
        """Add a key for each argument of `of` that the section does not declare itself.

        The arguments of the functions in `also` have keys, too. Arguments in `without` have no key;
        the section adds them itself when it builds the object.
        """
        super().__init_subclass__(**options)
        if of is None:
            return
        cls.origins = (of, *also)
        summary = (of.__doc__ or "").partition("\n\n")[0].removeprefix("Return ")
        cls.__doc__ = cls.__doc__ or summary[:1].upper() + summary[1:]
        own = get_annotations(cls)
        keys = {"kind": own.pop("kind")} if "kind" in own else {}
        new = {each: cls._add_keys(each, without, own, keys) for each in cls.origins}
        cls.converters = cls.converters | new
        keys |= own
        required_first = sorted(keys, key=lambda name: name in vars(cls))
        cls.__annotations__ = {name: keys[name] for name in required_first}

    @classmethod
    def _add_keys(
        cls,
        of: Callable[..., Any],
        without: tuple[str, ...],
        own: dict[str, Any],
        keys: dict[str, Any],
    ) -> dict[str, Converter]:
        """Add the types of the keys for the arguments of `of` to `keys`; return the converters."""
        converters: dict[str, Converter] = {}
        fields: dict[str, str] = {}
        if hasattr(of, "__struct_fields__"):  # its signature has types instead of their text
            for base in getattr(of, "__mro__", ()):
                fields = get_annotations(base) | fields
        for name, argument in signature(of).parameters.items():
            if name in without or argument.kind in {
                Parameter.VAR_POSITIONAL,
                Parameter.VAR_KEYWORD,
            }:
                continue
            text = fields[name] if fields else argument.annotation
            code = compile(text, f"<{name} of {of.__name__}>", "eval")
            if name in own:
                keys[name] = own.pop(name)
            elif ONLY_IN_PYTHON.isdisjoint(code.co_names - cls.file_types.keys()):
                file_type = eval(code, FILE_TYPES | cls.file_types)  # noqa: S307  (our own text)
                keys[name] = file_type | None if argument.default == inf else file_type
                if argument.default is not Parameter.empty:
                    setattr(cls, name, _default(of, argument))
            else:
                continue
            known = [CONVERTERS[each] for each in code.co_names if each in CONVERTERS]
            converters[name] = known[0] if known else built_value
        if renamed := RENAMED_KEYS.get(getattr(of, "kind", "")):
            older, name = renamed
            both = AliasChoices(name, older)
            extra: dict[str, Any] = {"older_name": older}  # for the messages of `validation_errors`
            setattr(
                cls, name, Field(vars(cls)[name], validation_alias=both, json_schema_extra=extra)
            )
        return converters

    @classmethod
    def tag(cls) -> str:
        """Return the `kind` of the section in a scenario file."""
        (tag,) = get_args(cls.model_fields["kind"].annotation)
        return str(tag)

    @classmethod
    def texts(cls) -> dict[str, str]:
        """Return the descriptions of the constructor's arguments and of keys declared here."""
        texts: dict[str, str] = {}
        for of in cls.__dict__.get("origins", ()):
            texts |= _texts_of_arguments(of)
        own = {key: text for key, text in texts.items() if key in cls.__annotations__}
        return own | super().texts()

    def arguments(self, services: object = None) -> dict[str, Any]:
        """Return the arguments for the constructor, without those that have their default."""
        return self.arguments_of(self.origins[0], services)

    def arguments_of(self, of: Callable[..., Any], services: object = None) -> dict[str, Any]:
        """Return the arguments for one of `origins`, without those that have their default."""
        return {
            name: make(value, services)
            for name, make in self.converters[of].items()
            if (value := getattr(self, name)) != _default_of(type(self), name)
        }


class ValueSection(Derived):
    """Base class of sections that are built from their keys alone, without simulation or name."""

    @model_validator(mode="after")
    def _fits_together(self) -> Self:
        """Build the object: its constructor raises an error if arguments contradict each other.

        If the message begins with the name of a key, the error is reported there. Sections that
        refer to a table are checked after the table has been read.
        """
        if any(tables_in(self)):
            return self
        try:
            self.build()
        except ValueError as error:
            text = str(error)
            key = re.split(r"\W", text, maxsplit=1)[0]
            if key not in type(self).model_fields:
                raise
            details = {"text": text, "problems": [((key,), text)]}
            raise PydanticCustomError("value", "{text}", details) from None
        return self

    def build(self, **more: Any) -> Any:
        """Return the object that the section describes; `more` are arguments without a key."""
        return self.origins[0](**self.arguments(), **more)


def value_section(
    kind: str, of: Callable[..., Any], base: type[ValueSection] = ValueSection
) -> Any:
    """Return the section class for a class or function, with `kind` as its tag."""
    name = f"{of.__name__}Spec" if isinstance(of, type) else of.__name__.title().replace("_", "")
    body = {"__annotations__": {"kind": Literal[kind]}}
    return new_class(name, (base,), {"of": of}, lambda namespace: namespace.update(body))


def one_of(**kinds: Any) -> Any:
    """Return the union of the sections for classes, functions or section classes, by `kind`."""
    parts = [
        of if hasattr(of, "model_fields") else value_section(kind, of) for kind, of in kinds.items()
    ]
    return by_kind(parts)


@cache  # pydantic parses the signature of a default factory in every call
def _default_of(cls: type[Section], key: str) -> Any:
    return cls.model_fields[key].get_default(call_default_factory=True, validated_data={})


def _default(of: Callable[..., Any], argument: Parameter) -> Any:
    """Return the default of a key: null for infinity, and a new list for an empty tuple."""
    given, declared = argument.default, getattr(of, "__dataclass_fields__", {}).get(argument.name)
    if declared is not None and callable(declared.default_factory):
        return Field(default_factory=declared.default_factory)
    if given == ():
        return Field(default_factory=list)
    return None if given == inf else given


def _texts_of_arguments(of: Callable[..., Any]) -> dict[str, str]:
    """Return the descriptions of arguments by name, from docstrings (of a class and its bases).

    Those of msgspec structures are listed as attributes.
    """
    texts: dict[str, str] = {}
    for base in reversed(getattr(of, "__mro__", (of,))):
        about = cleandoc(base.__doc__ or "")
        listed = about.partition("\nArgs:\n")[2] or about.partition("\nAttributes:\n")[2]
        listed = listed.partition("\n\n")[0]
        for name, text in re.findall(r"^    (\w+): (.*(?:\n {5,}.*)*)", listed, re.MULTILINE):
            texts[name] = " ".join(text.replace("``", "`").split())
    return texts
