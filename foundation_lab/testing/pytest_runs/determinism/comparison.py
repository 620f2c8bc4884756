"""Comparison of two runs of one test, and a search for the cause of a difference."""

from __future__ import annotations

from contextlib import ExitStack, contextmanager
from pkgutil import resolve_name
from typing import TYPE_CHECKING, Any
from unittest import mock

from foundation_lab.virtual_runtime.tasks.tasks import calling_line, is_user_code

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.recording.recording import Recording
    from foundation_lab.testing.pytest_runs.repetitions import Round

WATCHED = {
    "the wall clock": (
        *("time.time", "time.time_ns", "time.monotonic", "time.monotonic_ns"),
        *("time.perf_counter", "time.perf_counter_ns"),
    ),
    "the shared random generator": (
        *("random.random", "random.uniform", "random.randint", "random.randrange"),
        *("random.choice", "random.choices", "random.sample", "random.shuffle"),
        *("random.gauss", "random.expovariate", "random.getrandbits"),
    ),
    "randomness without a seed": (
        *("uuid.uuid1", "uuid.uuid4", "os.urandom", "secrets.token_hex", "secrets.token_bytes"),
        "secrets.randbelow",
    ),
    "addresses": ("builtins.id",),
    "hashes": ("builtins.hash",),
}
"""Functions whose results differ between runs, by cause."""

OTHER_HASHES = "iterating over a set of strings, or calling hash() on a string"


@contextmanager
def suspicion(found: dict[str, None]) -> Iterator[None]:
    """Record the lines of the user's code that call one of the `WATCHED` functions in the block.

    `found` receives a description of each call as a key.
    """

    def watching(real: Callable[..., Any], cause: str, name: str) -> Callable[..., Any]:
        def watched(*args: Any, **kwargs: Any) -> Any:
            line = calling_line()
            if is_user_code(line):
                found[f"{cause}: {name.removeprefix('builtins.')}() at {line}"] = None
            return real(*args, **kwargs)

        return watched

    with ExitStack() as patches:
        for cause, names in WATCHED.items():
            for name in names:
                patches.enter_context(mock.patch(name, watching(resolve_name(name), cause, name)))
        yield


def outcome(done: Round) -> str:
    """Return how a round ended, with the first line of the error."""
    for report in done.reports:
        if report.failed:
            crash = getattr(report.longrepr, "reprcrash", None)
            words = report.longreprtext if crash is None else crash.message
            return f"{report.when} failed: {words.splitlines()[0] if words else ''}"
    return "skipped" if done.skipped else "passed"


def recordings(done: Round) -> list[Recording]:
    """Return the recordings of a round's simulations that keep their events."""
    return [sim.recording for sim in done.bench.sims if sim.keep == "events"]


def what_differs(
    one: tuple[str, list[Recording]], other: tuple[str, list[Recording]]
) -> str | None:
    """Return the first difference between the outcomes and recordings of two rounds, if any."""
    from foundation_lab.recording.difference import first_difference  # noqa: PLC0415  (heavy)

    if len(one[1]) != len(other[1]):
        return f"the number of simulations changed from {len(one[1])} to {len(other[1])}"
    for left, right in zip(one[1], other[1], strict=True):
        difference = first_difference(left, right)
        if difference is not None:
            return str(difference)
        if left.facts.until != right.facts.until:
            return (
                f"the first run ended at t={left.facts.until:.9g} and the second at "
                f"t={right.facts.until:.9g}"
            )
    return f"first run: {one[0]}; second run: {other[0]}" if one[0] != other[0] else None
