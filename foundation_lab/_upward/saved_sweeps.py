"""Lets `read`, `report` and `plot` open the folder of a sweep, although they lie in lower layers.

As in `repeats`, the root of the package provides the function of `experiments`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

load: Callable[[Any], Any]
"""Returns the results in the folder of a sweep."""
