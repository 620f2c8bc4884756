"""Warns when an option of a run, such as ``until=``, takes precedence over an override."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from foundation_lab.errors import warn_without_failing
from foundation_lab.units.quantities import as_seconds, plain

_OPTIONS: Final = {"horizon": "until"}
"""The scenario keys whose option has a different name."""


def warn_of_ignored_overrides(
    overrides: Mapping[str, object] | Iterable[str] | None, **options: object
) -> None:
    """Warn about each override that an option replaces with a different value.

    Args:
        overrides: Values by name, or strings such as ``horizon=3``.
        **options: The value that the run uses, by the name of the override that it replaces, or
            ``None`` if the option is not set. A list holds the seeds of a sweep.
    """
    values = _by_name(overrides)
    for name, used in options.items():
        if used is None or values.get(name) is None:
            continue
        if isinstance(used, list):
            if used and not _is_same(values[name], used[0]):
                warn_without_failing(
                    f"The override {name}={values[name]} is ignored, because the seeds are listed "
                    "explicitly. Remove the override, or pass the number of seeds instead."
                )
        elif not _is_same(values[name], used):
            option = _OPTIONS.get(name, name)
            shown = f"{used:.10g}" if isinstance(used, float) else used
            warn_without_failing(
                f"The override {name}={values[name]} is ignored, because the run's "
                f"{option}={shown} takes precedence. Set the value with {option}= (or --{option} "
                "on the command line), and remove the override."
            )


def _by_name(overrides: Mapping[str, object] | Iterable[str] | None) -> Mapping[str, object]:
    if isinstance(overrides, Mapping):
        return overrides
    if not isinstance(overrides, Collection):  # reading a generator would leave the run nothing
        return {}
    changes = [overrides] if isinstance(overrides, str) else overrides
    parts = (str(change).partition("=") for change in changes)
    return {name.strip(): value.strip(" '\"") for name, _, value in parts}


def _is_same(override: object, used: object) -> bool:
    """Return whether two values are equal, however they are written: ``"1m"`` equals 60."""
    return str(override) == str(used) or as_seconds(override) == plain(used)
