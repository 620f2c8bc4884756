"""What was changed for a replay: its overrides, and edits of its model."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from foundation_lab.prose import code, plain
from foundation_lab.recording.events import Events
from foundation_lab.recording.manifest.schema import Facts, StoredFaults
from foundation_lab.recording.source_model import model_of
from foundation_lab.recording.texts.secrets import without_secrets
from foundation_lab.units.formatting import first_few

_MOST_NAMED: Final = 3
"""A verdict names this many changed settings and only counts the others, so that it stays short."""

_LONGEST_VALUE: Final = 40
"""A longer value, such as the requests of a learned model, would bury the verdict."""

_IGNORED_KEYS: Final = {"name", "description", "variant", "variants", "sweep", "notifiers"}
"""The keys of a scenario that do not affect its work; notifiers may also have private addresses."""


class Replay(NamedTuple):
    """The common seed of two runs, what was changed in words, and whether any work differs."""

    seed: int
    change: str
    differs: bool


def is_same_model(before: Facts, after: Facts) -> bool:
    """Return whether two runs come from a function or a scenario of the same name."""
    if before.function and after.function:
        return before.function.name == after.function.name
    return bool(before.scenario and after.scenario) and before.name == after.name


def replay_of(run: Events, replay: Events, *, differs: bool) -> Replay | None:
    """Return how one run replays another; ``None`` unless they have the same seed."""
    has_seeds = run.facts.is_simulated and replay.facts.is_simulated
    if not has_seeds or run.facts.seed != replay.facts.seed:
        return None
    return Replay(replay.facts.seed, plain(changed_settings(run, replay)), differs)


def changed_settings(run: Events, replay: Events) -> str:
    """Return a phrase such as "`db.size=4` and an edited `RATE`"; empty if nothing is known."""
    before, after = run.facts, replay.facts
    changes: list[str] = []
    if before.function and after.function and is_same_model(before, after):
        changes += [f"an edited {code(name)}" for name in _edits_between(run, replay)]
        changes += _differences(before.function.arguments, after.function.arguments)
        if "until" not in after.function.arguments and run.horizon != replay.horizon:
            changes += _differences(before.function.until, after.function.until, ("until",))
    elif before.scenario and after.scenario:
        changes += _differences(of_scenario(before.scenario), of_scenario(after.scenario))
    changes += changed_faults(before._fault_changes, after._fault_changes)
    return first_few(changes, _MOST_NAMED)


def changed_faults(old: StoredFaults | None, new: StoredFaults | None) -> list[str]:
    """Return a phrase for each difference that `inject=` and `faults=` made."""
    old, new = old or StoredFaults(), new or StoredFaults()
    phrases = [] if old.keeps_own == new.keeps_own else [code(f"faults={new.keeps_own}")]
    for verb, some, others in ("added", new, old), ("removed", old, new):
        texts = Counter(some.added) - Counter(others.added)
        phrases += [f"{code(without_secrets(text))} {verb}" for text in texts]
    return phrases


def common_changes(
    pairs: Sequence[tuple[Mapping[str, Any], Mapping[str, Any]]], further: Sequence[str] = ()
) -> str:
    """Return a phrase for the changes that all pairs of old and new settings have in common."""
    first, *others = ([*_differences(old, new)] for old, new in pairs)
    common = [each for each in first if all(each in own for own in others)]
    return first_few([*common, *further], _MOST_NAMED)


def phrase_for(setting: str, edits: str = "") -> str:
    """Return a phrase that names a sweep's setting and what else was changed; it may be empty."""
    changes = " and ".join(filter(None, [setting and code(setting), edits]))
    return changes and f"with {changes}"


def of_scenario(scenario: Mapping[str, Any]) -> dict[str, Any]:
    """Return the settings of a scenario that affect its work."""
    return {key: value for key, value in scenario.items() if key not in _IGNORED_KEYS}


def _edits_between(run: Events, replay: Events) -> list[str]:
    """Return the parts of a model that were edited since one of its runs, but not the other."""
    first, second = model_of(run), model_of(replay)
    return sorted({*first.edits()} ^ {*second.edits()}) if first and second else []


def _differences(old: Any, new: Any, path: tuple[str, ...] = ()) -> Iterator[str]:
    """Yield a phrase such as ``db.size=4`` for each value of nested settings that differs."""
    if old == new:
        return
    if isinstance(old, list | tuple) and isinstance(new, list | tuple) and len(old) == len(new):
        old, new = dict(enumerate(old)), dict(enumerate(new))
    name = without_secrets(".".join(path))
    if isinstance(old, Mapping) and isinstance(new, Mapping):
        for key in {**new, **old}:
            yield from _differences(old.get(key), new.get(key), (*path, str(key)))
    elif new is None:
        yield f"the default of {code(name)}"
    elif isinstance(new, Mapping | list | tuple) or len(str(new)) > _LONGEST_VALUE:
        yield f"{code(name)} {'added' if old is None else 'changed'}"
    else:
        value = f"{new:g}" if isinstance(new, float) else new
        yield code(without_secrets(f"{name}={value}"))
