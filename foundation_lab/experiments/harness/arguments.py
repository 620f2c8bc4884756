"""How the arguments of a model are shown and stored: without secrets, but with numbers and flags.

Recordings, summaries, reports and the settings of experiments all get their values from here.
`_masked` alone decides what is a secret. Only a strong name, such as ``password``, hides any text;
under other names, the value must look like a key.
"""

from __future__ import annotations

import dataclasses
import inspect
import re
import sys
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import date, timedelta
from decimal import Decimal
from enum import Enum, IntEnum
from fractions import Fraction
from functools import cache, lru_cache, partial
from itertools import islice
from pathlib import PurePath
from typing import Any, Final, TypeVar, cast

import msgspec

from foundation_lab.distributions.from_scipy import FromScipy, is_scipy, scipy_text
from foundation_lab.recording.manifest.schema import LONGEST_LITERAL
from foundation_lab.recording.texts.field_names import is_credential, words_of
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.simulation.resources.disciplines import Discipline
from foundation_lab.telemetry.masking import (
    MASK,
    SHORTEST_DISTINCTIVE,
    START_OF_KEY,
    without_known,
    without_passwords,
)

_T = TypeVar("_T")

_FREE_TEXTS: Final = frozenset(
    {
        "error",
        "text",
        "rule",
        "notes",
        "figures",
        "defects",
        "cautions",
        "sent",
        "warnings",
        "outcome",
        "ends",
    }
)
"""The fields of facts and outcomes that have texts which a model wrote, or parts with such fields.
Names are left alone, because programs look figures up by them."""

_MOST_ITEMS: Final = 20
_MOST_LEVELS: Final = 3
_MOST_CHARACTERS: Final = 200
"""An argument that exceeds one of these three limits is data rather than a setting, so only its
type is shown."""

_MOST_SEARCHED: Final = 10_000
"""The search for secrets stops after this many members, because objects may form cycles."""

# These patterns match names in lower case, with a space between their words.
_STRONG_NAMES: Final = re.compile(
    r"(passw(or)?d|pass ?phrase|\bpwd?|secret|credential|\b(cvv|ssn|iban|card number)"
    r"|(api|auth|access|private|secret|licen[cs]e|signing|encryption|master|subscription) ?key"
    r"|(openai|anthropic|gemini|azure|aws|stripe|github|gitlab|slack|hf) ?(key|token)"
    r"|(api|access|auth|bearer|refresh|secret|bot) ?token"
    r"|\b(db|database|user|admin|root|smtp|mail|proxy) pass)s?( ?\d+)?$"
)
"""Any text under such a name is a secret."""
_ABOUT_SECRETS: Final = re.compile(r"\b(per|by|max|use|with|has|needs?|requires?|check|rotate) ")
"""A name such as ``limit_by_api_key`` speaks of secrets, but holds none."""
_NAMES_OF_CREDENTIALS: Final = re.compile(r"\b(tokens?|pin|pat|salt)\b")
"""Further names that `is_credential` lacks. They may hold a secret, or a choice such as ``jwt``."""
_NAMES_OF_DATA: Final = re.compile(
    r"keys?( ?\d+)?$|\b(session|query|querystring|params|body|args|argv|command|cmdline)\b"
)
"""These mostly name data, such as ``order-12345``, so only random characters make a secret."""
_NAMES_OF_CODES: Final = re.compile(r"\b(pin|otp)$")
_LEAST_SECRET_NUMBER: Final = 100
"""The shortest secret numbers, the security codes of cards, have three digits."""

_KNOWN_KEY: Final = re.compile(
    rf"\b{START_OF_KEY}"
    r"(?=[\w-]*[A-Za-z0-9]{12})[\w-]{16,}"
    r"|\b(?:AKIA|ASIA)[A-Z0-9]{16}\b|\bAIza[\w-]{30,}|-----BEGIN [A-Z ]*PRIVATE KEY(?s:.*)"
)
"""The keys of well-known providers, which are secret under any name."""
_SCHEME_WITH_TOKEN: Final = re.compile(r"(?i:basic|bearer|token) \S{8}")
_UUID: Final = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
_WORD_OR_VERSION: Final = re.compile(r"[A-Za-z]{0,24}(\d{1,3}[A-Za-z]{0,3}|25519)?")
"""A part of an ordinary value, such as ``sticky``, ``4k``, ``argon2id`` or ``ed25519``."""
_SHORTEST_RANDOM: Final = 12
"""From this length on, letters mixed with digits are a key rather than the id of a thing."""
_PASSWORD_OF_URL: Final = re.compile(r"://[^\s/:]*:(\S+)@")
_OPTIONAL_PART_OF_URL: Final = re.compile(
    r"[?&#](?P<name>[\w.\[\]-]+)(=[^\s&#?]*)?(?![^\s&#])|(?<=://)[\w.-]+@"
)
"""A parameter, or a user without a password."""
_DURATION: Final = re.compile(r"\d{1,4}(\.\d+)? ?([mµun]?s|m|min|h|d)")
_SWITCH: Final = re.compile(
    r"(?i:none|null|unset|missing|on|off|yes|no|true|false|enabled|disabled|required|optional)"
)
"""These words say whether there is a secret, as in ``auth_token="none"``."""
_PLAIN_WORD: Final = re.compile(r"(?!eyJ)[\w.-]*")

_BRACKETS: Final[dict[type, tuple[str, str]]] = {
    list: ("[", "]"),
    tuple: ("(", ")"),
    set: ("{", "}"),
}
_WITH_PLAIN_REPR: Final = (bool, int, float, timedelta, date, Decimal, Fraction, range, FromScipy)


class _Suspicion(IntEnum):
    """What the name of a value says that it may be."""

    NONE = 0
    KEY = 1
    CREDENTIAL = 2
    SECRET = 3


def noted(name: object, value: Any, level: int = 0) -> str:  # noqa: PLR0911  (one for each kind)
    """Return an argument as Python text, without secrets.

    A record, such as a dataclass, shows its fields. Other objects show only their type.

    >>> noted("login", {"user": "ann", "password": "s3cret", "retry": [1, 2.5, object()]})
    "{'user': 'ann', 'password': '***', 'retry': [1, 2.5, <object>]}"
    >>> noted("openai_key", "4711"), noted("email_workers", 8), noted("auth", False)
    ("'***'", '8', 'False')
    """
    value = _masked(name, scalar(value))
    kind = type(value)
    if isinstance(value, Enum):
        return f"{kind.__name__}.{value.name}"
    if value is None or isinstance(value, _WITH_PLAIN_REPR):
        with suppress(ValueError):  # Python refuses to print an integer of thousands of digits
            return repr(value)
    if kind is str and len(value) <= _MOST_CHARACTERS:
        return repr(value)
    if isinstance(value, PurePath):
        return f"Path({noted(name, value.as_posix())})"
    if is_scipy(value):
        return scipy_text(value)
    if inspect.isclass(value) or inspect.isroutine(value):
        return str(getattr(value, "__name__", "function"))
    text = _text_with_members(name, value, level + 1) if level < _MOST_LEVELS else None
    return f"<{kind.__name__}>" if text is None else text


def literal(name: str, value: Any) -> str | None:
    """Return a Python literal that restores an argument, or ``None`` if it must not be stored.

    A collection that is too large to be shown is stored only if it contains no strings.

    >>> literal("sizes", (1, float("inf"))), literal("password", "s3cret"), literal("order", max)
    ('(1, 1e999)', None, None)
    """
    text = _literal(name, value, 0, allows_texts=True)
    return text if text is not None and len(text) <= LONGEST_LITERAL else None


def secrets_in(name: object, value: Any) -> dict[str, str]:
    """Return the texts within an argument that hold secrets, each with its replacement."""
    found = {}
    pending, budget = deque([(name, value)]), _MOST_SEARCHED
    while pending:
        own_name, member = pending.popleft()
        member = scalar(member)
        if _is_secret_object(member):
            found[member.reveal()] = MASK
        if isinstance(member, bytes):
            member = member.decode("latin-1")
        if (shown := _masked(own_name, member)) is not member:
            found[member if isinstance(member, str) else noted(None, member)] = shown
        inner = _members(own_name, member, budget)
        pending += inner
        budget -= len(inner)
    return found


def replacements_for(arguments: Mapping[str, Any]) -> dict[str, str]:
    """Return what a text may quote of the secret arguments, each with its replacement."""
    secrets = secrets_in(None, arguments)
    return {part: MASK for text in secrets for part in _secret_parts(text, secrets[text])} | secrets


def redacted(value: _T, arguments: Mapping[str, Any]) -> _T:
    """Return a text, or the facts or the outcome of a run, without the secret arguments it quotes.

    >>> redacted("the provider refused s3cret", {"password": "s3cret"})
    'the provider refused ***'
    """
    # Most runs have no free text, and then their arguments need not be searched.
    replacements = cache(partial(replacements_for, arguments))

    def cleaned(text: str) -> str:
        shown = without_passwords(without_known(text, replacements()))
        return text if shown == text else shown  # it may be of a subclass

    return cast("_T", _with_free_texts(value, cleaned))


def without_keys(name: object, text: str) -> str:
    """Return a text without what its name or a key's format shows to be secret. URLs are kept."""
    if not text or _DURATION.fullmatch(text) or _SWITCH.fullmatch(text):
        return text
    return MASK if _is_secret_under(_words(name), text) else _KNOWN_KEY.sub(MASK, text)


def scalar(value: Any) -> Any:
    """Convert a NumPy scalar to a Python scalar; return any other value unchanged."""
    numpy = sys.modules.get("numpy")  # the light installation lacks it
    return value.item() if numpy and isinstance(value, numpy.generic) else value


# -- Free texts ------------------------------------------------------------------------------------


def _secret_parts(text: str, shown: str) -> list[str]:
    """Return what an error may quote by itself: the password of a URL, or the token of a header."""
    words = [word for word in re.split(r"[\s:/@?&=;]+", text) if _unusual_parts(word)]
    # A short number among them is more likely a port or a page than a secret.
    keys = [word for word in words if not word.isdigit() or len(word) >= SHORTEST_DISTINCTIVE]
    passwords = _PASSWORD_OF_URL.findall(text)
    return [part for part in (*passwords, *keys) if part not in shown]


def _with_free_texts(value: Any, change: Callable[[str], str]) -> Any:
    """Return a copy of a value in which each of the `_FREE_TEXTS` is changed."""
    if isinstance(value, str):
        return change(value)
    if isinstance(value, dict):
        return {name: _with_free_texts(member, change) for name, member in value.items()}
    if type(value) is tuple:
        return tuple(_with_free_texts(member, change) for member in value)
    fields = fields_of_record(value) or {}
    changed = {name: _with_free_texts(fields[name], change) for name in _FREE_TEXTS & set(fields)}
    if not changed:
        return value
    if isinstance(value, msgspec.Struct):
        return msgspec.structs.replace(value, **changed)
    return value._replace(**changed)


# -- What is secret --------------------------------------------------------------------------------


def _is_secret_object(value: object) -> bool:
    module = sys.modules.get("foundation_lab.alerting.notifying.secret")  # slow to import
    return isinstance(value, getattr(module, "Secret", ()))


def _masked(name: object, value: Any) -> Any:
    """Return a string or a number with its secrets masked, or the same object if it has none."""
    if type(value) is int:
        is_secret = value >= _LEAST_SECRET_NUMBER and _may_be_secret_number(_words(name))
        return MASK if is_secret else value
    if not isinstance(value, str) or isinstance(value, Enum):
        return value
    shown = _masked_text(_words(name), value)
    return value if shown == value else shown


@lru_cache(maxsize=1024)  # each run of a sweep notes the same texts
def _masked_text(words: str, text: str) -> str:
    shown = without_keys(words, text)
    if shown != MASK and _quotes_a_secret(text):
        return without_keys(None, without_secrets(text))
    return shown


def _is_secret_under(words: str, text: str) -> bool:
    """Return whether a whole text is secret; the more its name suggests so, the less it takes."""
    match _suspicion(words):
        case _Suspicion.SECRET:
            return True
        case _Suspicion.CREDENTIAL if text.isdigit():
            return _may_be_secret_number(words) or len(text) >= _SHORTEST_RANDOM
        case _Suspicion.CREDENTIAL if "://" not in text:  # the port of a URL is no secret
            is_unusual = len(text) >= SHORTEST_DISTINCTIVE and bool(_unusual_parts(text))
            return is_unusual or bool(_SCHEME_WITH_TOKEN.match(text))
        case _Suspicion.CREDENTIAL | _Suspicion.KEY:
            return _looks_random(text)
    return False


@lru_cache(maxsize=1024)
def _suspicion(words: str) -> _Suspicion:
    if _STRONG_NAMES.search(words) and not _ABOUT_SECRETS.search(words):
        return _Suspicion.SECRET
    if _NAMES_OF_CREDENTIALS.search(words):
        return _Suspicion.CREDENTIAL
    if _NAMES_OF_DATA.search(words):
        return _Suspicion.KEY
    return _Suspicion.CREDENTIAL if is_credential(words) else _Suspicion.NONE


def _may_be_secret_number(words: str) -> bool:
    return _suspicion(words) == _Suspicion.SECRET or bool(_NAMES_OF_CODES.search(words))


def _unusual_parts(text: str) -> list[str]:
    """Return the runs of letters and digits that are neither words nor versions."""
    parts = re.findall(r"[A-Za-z0-9]+", text)
    return [part for part in parts if not _WORD_OR_VERSION.fullmatch(part)]


def _looks_random(text: str) -> bool:
    has_random_part = any(len(part) >= _SHORTEST_RANDOM for part in _unusual_parts(text))
    return has_random_part or bool(_UUID.search(text))


def _quotes_a_secret(text: str) -> bool:
    """Return whether `without_secrets` finds more than ordinary parts of URLs, as ``?limit=10``."""

    def unless_ordinary(part: re.Match[str]) -> str:
        name = part["name"] or ""
        is_secret = name in {"key", "code"} or is_credential(name) or _looks_random(part[0])
        return part[0].replace("&", "?") if is_secret else ""

    if _PLAIN_WORD.fullmatch(text):  # this spares most runs a search by polars
        return False
    rest = _OPTIONAL_PART_OF_URL.sub(unless_ordinary, text)
    return without_secrets(rest) != rest


def _words(name: object) -> str:
    """Return the words of a name; in a dotted path, only the last key describes the value."""
    return _words_of_text(name) if isinstance(name, str) else ""


@lru_cache(maxsize=1024)  # a history asks for each operation
def _words_of_text(name: str) -> str:
    return words_of(name.rpartition(".")[2])


# -- Collections and records -----------------------------------------------------------------------


def _members(name: object, value: Any, most: int) -> list[tuple[object, Any]]:
    """Return up to `most` members of a value, each with the name that says if it is secret."""
    if isinstance(value, Enum) and str(value.value).lower() == value.name.lower():
        return []  # it is a label, and holds nothing beside its name
    if isinstance(value, partial):
        value = value.keywords
    fields = value if isinstance(value, Mapping) else fields_of_record(value)
    if fields is None and isinstance(value, list | tuple | set | frozenset):
        match value:
            case (str(header), str(text)) if most > 1 and _unusual_parts(text):
                return [(name, header), (inner_name(name, header), text)]
        return [(name, each) for each in islice(value, most)]
    if fields is None:
        is_code = callable(value) or inspect.ismodule(value) or is_scipy(value)
        fields = {} if is_code else getattr(value, "__dict__", {})
    return [(inner_name(name, key), each) for key, each in islice(fields.items(), most)]


def inner_name(outer: object, inner: object) -> object:
    """Return the name to check for a member. A name such as ``api_keys`` is inherited."""
    return outer if _suspicion(_words(outer)) > _suspicion(_words(inner)) else inner


def fields_of_record(value: Any) -> dict[str, Any] | None:
    """Return the fields of a dataclass, a structure, a named tuple or a queue discipline."""
    if isinstance(value, Discipline):
        return value._arguments()
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        names = [each.name for each in dataclasses.fields(value) if each.repr]
    elif isinstance(value, msgspec.Struct):
        names = list(value.__struct_fields__)
    elif isinstance(value, tuple) and hasattr(value, "_fields"):
        names = list(value._fields)
    else:
        return None
    return {name: getattr(value, name, None) for name in names}


def _text_with_members(name: object, value: Any, level: int) -> str | None:
    """Return the text of a small collection or record."""
    kind, fields = type(value), fields_of_record(value)
    if fields is None and kind is not dict and kind not in _BRACKETS:
        return None
    members = _members(name, value, _MOST_ITEMS + 1)
    if len(members) > _MOST_ITEMS:
        return None
    texts = [noted(*member, level) for member in members]
    if fields is not None:
        return f"{kind.__name__}({', '.join(map('{}={}'.format, fields, texts))})"
    keys = [noted(None, key, level) for key in value] if kind is dict else []
    return _collection_text(kind, keys, texts)


def _literal(name: object, value: Any, level: int, *, allows_texts: bool) -> str | None:
    value = scalar(value)
    kind = type(value)
    if kind is str:
        return repr(value) if allows_texts and noted(name, value) == repr(value) else None
    if value is None or kind in {bool, int, float}:
        is_exact = _masked(name, value) is value and repr(value) != "nan"
        return repr(value).replace("inf", "1e999") if is_exact else None
    is_collection = kind is dict or kind in _BRACKETS
    if not is_collection or level == _MOST_LEVELS or len(value) > LONGEST_LITERAL // len("0, "):
        return None
    allows_texts = allows_texts and len(value) <= _MOST_ITEMS
    keys = [(None, key) for key in value] if kind is dict else []
    texts, length = [], 0
    for member in (*keys, *_members(name, value, len(value))):
        text = _literal(*member, level + 1, allows_texts=allows_texts)
        if text is None or (length := length + len(text)) > LONGEST_LITERAL:
            return None
        texts.append(text)
    return _collection_text(kind, texts[: len(keys)], texts[len(keys) :])


def _collection_text(kind: type, keys: list[str], members: list[str]) -> str:
    if kind is dict:
        return f"{{{', '.join(map('{}: {}'.format, keys, members))}}}"
    if kind is set and not members:
        return "set()"
    opening, closing = _BRACKETS[kind]
    comma = "," if kind is tuple and len(members) == 1 else ""
    return f"{opening}{', '.join(sorted(members) if kind is set else members)}{comma}{closing}"
