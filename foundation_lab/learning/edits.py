"""Carries a user's edits of a model's file over to the model that replaces it.

The last lines of the file are a *record*: comments with a short hash of the path and of the value
of each setting, as it was learned. A setting that differs from the record was entered by the user.
Values are compared after parsing, so the layout of the file does not matter.
"""

from __future__ import annotations

import hashlib
import json
import textwrap
from typing import Any, Final, NamedTuple

from foundation_lab.learning.scenario_text import mark_as_entered

Keys = tuple[str, ...]

_TITLE: Final = "# Hashes of the learned values (format 1), so that learning again keeps edits."

_WIDTH: Final = 110

_PATH_DIGITS: Final = 8
_VALUE_DIGITS: Final = 6
"""Two of a thousand paths have the same hash in 1 of 8,000 files; a missed edit is far rarer."""

_SECTIONS: Final = {"services", "workloads", "variants"}
_GROUPS: Final = {"backend", "endpoints", "recorded", "calls", "pools"}
"""The keys whose entries are separate settings. Any other value, such as steps, is one setting."""

_GROUP: Final = "g" * _VALUE_DIGITS
_ENTERED: Final = "e" * (_VALUE_DIGITS - 1) + "n"
"""These stand in the place of a value's hash, which they never equal."""


class Edited(NamedTuple):
    """A model with the edits of an earlier file.

    Attributes:
        data: The data of its scenario file.
        kept: The settings that the user added, changed or deleted.
        lost: The edited settings that have no place in the new model.
    """

    data: dict[str, Any]
    kept: list[Keys]
    lost: list[Keys]


def has_record(text: str) -> bool:
    """Return whether the text of a model's file shows which of its values were learned."""
    return _TITLE in text


def write_record(parsed: dict[str, Any], kept: list[Keys]) -> str:
    """Return the record for the parsed data of a model without edits.

    The settings in `kept` remain the user's, even if the traces now show the same value.
    """
    hashes = _hash_settings(parsed, ())
    for place in kept:
        hashes[_hash_path(place)] = _ENTERED
    words = " ".join(path + value for path, value in hashes.items())
    lines = textwrap.wrap(words, _WIDTH, initial_indent="# ", subsequent_indent="# ")
    return "\n".join([_TITLE, *lines]) + "\n"


def merge_edits(data: dict[str, Any], earlier: dict[str, Any], text: str) -> Edited:
    """Return the data of a model with the edits in an earlier file.

    Args:
        data: The data of the new model.
        earlier: The parsed data of the earlier file.
        text: Its text, which has a record.
    """
    merger = _Merger(_read_record(text))
    merged = merger.merge(data, earlier, ())
    return Edited(merged, merger.kept, merger.lost)


def _read_record(text: str) -> dict[str, str]:
    """Return the hash of each learned value by the hash of its path."""
    _, _, after_title = text.partition(_TITLE)
    record = {}
    for line in after_title.splitlines():
        if line.startswith("#"):
            for word in line.split():
                record[word[:_PATH_DIGITS]] = word[_PATH_DIGITS:]
    return record


class _Merger:
    def __init__(self, record: dict[str, str]) -> None:
        self._record = record
        self.kept: list[Keys] = []
        self.lost: list[Keys] = []

    def merge(self, new: dict[str, Any], old: dict[str, Any], path: Keys) -> dict[str, Any]:
        """Return the new entries of a group, with the edits among the old ones."""
        merged = {}
        for key, value in new.items():
            place = (*path, key)
            was_deleted = key not in old and _hash_path(place) in self._record
            if was_deleted:
                self.kept.append(place)
            else:
                merged[key] = value

        for key, value in old.items():
            place = (*path, key)
            learned = self._record.get(_hash_path(place))
            if place == ("learned",) or learned == _hash_value(value):
                continue
            if learned != _GROUP or not _is_group(place, value):
                merged[key] = mark_as_entered(value)
                self.kept.append(place)
            elif _is_group(place, new.get(key)) and self._is_same_kind(new[key], value, place):
                merged[key] = self.merge(new[key], value, place)
            else:
                within = _Merger(self._record)
                within.merge({}, value, place)
                self.lost += [*within.kept, *within.lost]
        return merged

    def _is_same_kind(self, new: dict[str, Any], old: dict[str, Any], path: Keys) -> bool:
        """Return false if a server has become a replica set, or the reverse, by learning."""
        kind = old.get("kind")
        learned = self._record.get(_hash_path((*path, "kind")))
        is_learned = learned == _hash_value(kind)
        return not is_learned or new.get("kind") == kind


def _is_group(path: Keys, value: Any) -> bool:
    if not isinstance(value, dict):
        return False
    if len(path) <= 2:
        return path[0] in _SECTIONS
    return path[-1] in _GROUPS or [*value] == ["recorded"]


def _hash_settings(group: dict[str, Any], path: Keys) -> dict[str, str]:
    hashes: dict[str, str] = {}
    for key, value in group.items():
        place = (*path, key)
        if _is_group(place, value):
            hashes[_hash_path(place)] = _GROUP
            hashes |= _hash_settings(value, place)
        elif place != ("learned",):
            hashes[_hash_path(place)] = _hash_value(value)
    return hashes


def _hash_path(path: Keys) -> str:
    return _hash(path)[:_PATH_DIGITS]


def _hash_value(value: Any) -> str:
    return _hash(value)[:_VALUE_DIGITS]


def _hash(value: Any) -> str:
    text = json.dumps(value, default=str)
    return hashlib.sha256(text.encode()).hexdigest()
