"""Gives recorded requests another hit ratio of a cache, or fewer calls in their loops.

Only calls come and go. Each request keeps its arrival and the rest of its steps, so that a run
differs from that of the recorded requests by the change alone.

Traces do not say whether a lookup was a hit, but the next steps do. A *miss* is followed by a
*sign*: a write to the cache or, if nothing is ever written, the most frequent of the calls that
follow only some lookups. The steps from the lookup to the sign are the *refill*. A miss becomes a
hit by losing its refill, and a hit becomes a miss by borrowing one.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from functools import reduce
from itertools import cycle, pairwise
from operator import and_
from typing import NamedTuple

from msgspec.structs import replace

from foundation_lab.scenario.recorded import Action, RecordedRequest, RecordedSteps

Endpoints = dict[str, list[RecordedRequest]]
"""The recorded requests by ``service.endpoint``."""


def is_part_of(name: str, target: str) -> bool:
    """Return whether a target is the service or endpoint of a name, or one of its endpoints."""
    return target == name or target.startswith(f"{name}.")


def with_max_calls(endpoints: Endpoints, name: str, most: int) -> Endpoints:
    """Return the requests with only their first `most` calls to each endpoint of a service.

    Raises:
        ValueError: No request calls the service that often, or more than once.
    """
    changed = {}
    longest = 0
    for target, requests in endpoints.items():
        calls = [Counter(_targets(each.steps)) for each in requests]
        own = (number for each in calls for one, number in each.items() if is_part_of(name, one))
        loop = max(own, default=0)
        longest = max(longest, loop)
        if loop > most:
            changed[target] = [
                replace(each, steps=_first_calls(each.steps, name, most, Counter()))
                for each in requests
            ]
    if not changed and longest <= 1:
        message = (
            f"No recorded request calls {name!r} in a loop. Specify the service that is called "
            "repeatedly."
        )
        raise ValueError(message)
    return changed


def with_hit_ratio(endpoints: Endpoints, name: str, ratio: float) -> Endpoints:
    """Return the requests of the endpoints that use a cache, each with a share of hits.

    Raises:
        ValueError: No endpoint has both hits and misses.
    """
    caches = _find_caches(endpoints, name)
    if not caches:
        raise ValueError(
            f"Cannot identify cache hits and misses for {name!r}, because no recorded call "
            "follows only some of its lookups. Specify the cache, or the service that contains it."
        )
    return {target: cache.with_hit_ratio(ratio) for target, cache in caches.items()}


def _targets(steps: Iterable[float | Action]) -> Iterator[str]:
    """Yield the target of each call within some steps."""
    for step in steps:
        if isinstance(step, Action):
            if step.call:
                yield step.call
            for inner in (step.steps, *step.parallel):
                yield from _targets(inner)


def _with_inner(step: Action, edit: Callable[[RecordedSteps], RecordedSteps]) -> Action:
    """Return a step with an edit of the steps that it holds a pool for, or runs in parallel."""
    if step.hold:
        return replace(step, steps=edit(step.steps))
    return replace(step, parallel=tuple(map(edit, step.parallel)))


# -- Loops -----------------------------------------------------------------------------------------


def _first_calls(steps: RecordedSteps, name: str, most: int, made: Counter[str]) -> RecordedSteps:
    """Return steps without later calls, their time in the network, and holds of nothing else."""
    kept: list[float | Action] = []
    for step in steps:
        if not isinstance(step, Action):
            kept.append(step)
        elif is_part_of(name, step.call):
            made[step.call] += 1
            if made[step.call] <= most:
                kept.append(step)
            elif kept and isinstance(kept[-1], Action) and kept[-1].delay:
                kept.pop()
        else:
            shorter = _with_inner(step, lambda inner: _first_calls(inner, name, most, made))
            is_needless = step.hold and any(_targets([step])) and not any(_targets([shorter]))
            if not is_needless:
                kept.append(shorter)
    return tuple(kept)


# -- Caches ----------------------------------------------------------------------------------------


class _Cache(NamedTuple):
    """How the requests to one endpoint use a cache.

    Attributes:
        requests: The requests.
        lookup: The target of a lookup; ``None`` if the cache has no spans, and each request begins
            with one.
        sign: The target that shows a miss.
    """

    requests: list[RecordedRequest]
    lookup: str | None
    sign: str

    def with_hit_ratio(self, ratio: float) -> list[RecordedRequest]:
        """Return the requests after as few lookups as possible have changed their result."""
        sequels = _sequels(self.requests, self.lookup)
        calls = (Counter(_targets(each)) for each in sequels)
        of_every_hit = reduce(and_, (each for each in calls if self.sign not in each))
        places = [self._find_refill(each, of_every_hit) for each in sequels]
        refills = [sequel[place] for sequel, place in zip(sequels, places, strict=True)]

        # The order of hashes is like a random one, and the same for every ratio and seed.
        shuffled = sorted(range(len(refills)), key=lambda n: hashlib.sha256(b"%d" % n).digest())
        misses_first = sorted(shuffled, key=lambda n: not refills[n])
        misses = set(misses_first[: round(len(refills) * (1 - ratio))])
        donors = cycle(filter(None, refills))
        numbered = enumerate(places)

        def edit(sequel: RecordedSteps) -> RecordedSteps:
            number, place = next(numbered)
            refill = (sequel[place] or next(donors)) if number in misses else ()
            return sequel[: place.start] + refill + sequel[place.stop :]

        return [
            replace(each, steps=_edit_sequels(each.steps, self.lookup, edit))
            for each in self.requests
        ]

    def _find_refill(self, sequel: RecordedSteps, of_every_hit: Counter[str]) -> slice:
        """Return the steps up to the sign, without those that a hit takes too; none for a hit."""
        signs = [n for n, step in enumerate(sequel, 1) if self.sign in _targets([step])]
        start, end = 0, max(signs, default=0)
        needed = of_every_hit - Counter(_targets(sequel[end:]))
        while start < end and any(each in needed for each in _targets(sequel[start:end])):
            needed -= Counter(_targets([sequel[start]]))
            start += 1
        if signs and start == end:
            raise ValueError(
                f"Cannot separate hits from misses, because the call to {self.sign} shares a step "
                "with calls that also occur on a hit. Run 'learn' with --form readable, and edit "
                "the step weights."
            )
        return slice(start, end)


def _find_caches(endpoints: Endpoints, name: str) -> dict[str, _Cache]:
    """Return the uses of a cache that have hits and misses, by the endpoint that has them."""
    lookups: dict[str, str | None] = {}
    for target, requests in endpoints.items():
        firsts = Counter(_first_call(each, name) for each in requests)
        del firsts[None]
        if firsts:
            lookups[target] = firsts.most_common(1)[0][0]
    written = _with_misses(endpoints, lookups, name.partition(".")[0])
    own: dict[str, str | None] = {each: None for each in endpoints if is_part_of(name, each)}
    # A service that makes calls is not a cache, but may have one.
    makes_calls = any(any(_targets(each.steps)) for target in own for each in endpoints[target])
    return written or _with_misses(endpoints, own if makes_calls else lookups, None)


def _first_call(request: RecordedRequest, name: str) -> str | None:
    return next((each for each in _targets(request.steps) if is_part_of(name, each)), None)


def _with_misses(
    endpoints: Endpoints, lookups: dict[str, str | None], service: str | None
) -> dict[str, _Cache]:
    """Return the caches whose lookups are sometimes followed by a call, to `service` if given."""
    caches = {}
    for target, lookup in lookups.items():
        sequels = _sequels(endpoints[target], lookup)
        # Of equally frequent calls, the last is the sign, so that the refill has them all.
        calls = Counter(one for each in sequels for one in dict.fromkeys([*_targets(each)][::-1]))
        for sign, count in calls.most_common():
            if count < len(sequels) and (service is None or is_part_of(service, sign)):
                caches[target] = _Cache(endpoints[target], lookup, sign)
                break
    return caches


def _sequels(requests: list[RecordedRequest], lookup: str | None) -> list[RecordedSteps]:
    """Return the steps after each lookup, in the order in which `_edit_sequels` meets them."""
    found: list[RecordedSteps] = []

    def note(sequel: RecordedSteps) -> RecordedSteps:
        found.append(sequel)
        return sequel

    for each in requests:
        _edit_sequels(each.steps, lookup, note)
    return found


def _edit_sequels(
    steps: RecordedSteps, lookup: str | None, edit: Callable[[RecordedSteps], RecordedSteps]
) -> RecordedSteps:
    """Return steps with an edit of those from each lookup to the next, or to the end."""
    if lookup is None:
        first_action = next((n for n, step in enumerate(steps) if isinstance(step, Action)), 0)
        return steps[:first_action] + edit(steps[first_action:])

    places = [n for n, step in enumerate(steps) if lookup in _targets([step])]
    edited = steps[: places[0]] if places else steps
    for place, following in pairwise([*places, len(steps)]):
        step, sequel = steps[place], steps[place + 1 : following]
        if isinstance(step, Action) and [*_targets([step])] != [lookup]:
            inner = _with_inner(step, lambda each: _edit_sequels(each, lookup, edit))
            edited += (inner, *sequel)
        else:
            edited += (step, *edit(sequel))
    return edited
