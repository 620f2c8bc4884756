"""The attributes of simulated requests, such as a region or a version of the client."""

from __future__ import annotations

from bisect import bisect
from collections.abc import Mapping
from itertools import accumulate
from typing import TYPE_CHECKING, TypeAlias

from foundation_lab.units.quantities import positive

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.simulation.engine import Simulation

Attributes: TypeAlias = Mapping[str, str | Mapping[str, float]]
"""For each name, a text, or texts with their weights: ``{"region": {"eu": 3, "us": 1}}``."""


def drawing(sim: Simulation, client: str, attributes: Attributes) -> Callable[[], dict[str, str]]:
    """Return a function that draws the attributes of a request.

    Each attribute has a random stream of its own, so adding one changes nothing else in a run.

    Raises:
        TypeError: A name or a value is not a text.
        ValueError: A weight is not above 0.
    """
    if not isinstance(attributes, Mapping) or not all(isinstance(key, str) for key in attributes):
        raise TypeError(
            f"attributes={attributes!r} is invalid. "
            f"Pass a dict with string keys, such as {_EXAMPLE}."
        )
    draws = {name: _choice(sim, client, name, value) for name, value in attributes.items()}
    return lambda: {name: draw() for name, draw in draws.items()}


_EXAMPLE = "{'version': '2.4', 'region': {'eu': 3, 'us': 1}}"


def _choice(sim: Simulation, client: str, name: str, value: object) -> Callable[[], str]:
    if isinstance(value, str):
        return lambda: value
    if not (isinstance(value, Mapping) and value and all(isinstance(key, str) for key in value)):
        raise TypeError(
            f"attributes[{name!r}]={value!r} is invalid. "
            f"Use a string, or a dict that maps strings to weights, as in {_EXAMPLE}."
        )
    texts: list[str] = list(value)
    sums = list(accumulate(positive(f"attributes[{name!r}][{t!r}]", value[t]) for t in texts))
    stream = sim.stream(f"workload.{client}.attributes.{name}")
    return lambda: texts[bisect(sums, stream.random() * sums[-1], hi=len(texts) - 1)]
