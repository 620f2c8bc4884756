"""Chooses the column type for a numeric field of an event without a class.

Measurements are floats, which hold integers exactly only up to 2**53. A field whose integers a
float would round, such as 64-bit ids, gets an integer column instead. The choice depends on all
values so far, and not on their order or on how they are batched.
"""

from __future__ import annotations

from numbers import Integral
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.recording.storage.columns import NO_INT, NO_UINT

if TYPE_CHECKING:
    from collections.abc import Sequence

_LARGEST_EXACT: Final = 2**53
_BEYOND_FLOATS: Final = 2**1023


class NumericField:
    """What is known about the values of one field.

    Args:
        usual_kind: The column kind while no value needs another: ``float``, or ``int`` for a label.
    """

    def __init__(self, usual_kind: str) -> None:
        self._usual_kind = usual_kind
        self._has_floats = False
        self._has_large_integers = False
        self._fits_int = self._fits_uint = True

    def add(self, values: Sequence[Any]) -> None:
        """Update the state with more values, ignoring any that are not numbers."""
        numeric = {cls for cls in set(map(type, values)) if hasattr(cls, "__float__")}
        # numpy.timedelta64 is registered as Integral, but has no __index__.
        integral = {c for c in numeric if issubclass(c, Integral) and hasattr(c, "__index__")}
        self._has_floats |= numeric != integral
        if not integral:
            return
        integers = [int(value) for value in values if type(value) in integral]
        lowest, highest = min(integers), max(integers)
        self._fits_int &= lowest > NO_INT and highest < 2**63
        self._fits_uint &= lowest >= 0 and highest < 2**64
        if max(-lowest, highest) > _LARGEST_EXACT:
            self._fits_uint &= NO_UINT not in integers
            self._has_large_integers |= any(
                abs(number) < _BEYOND_FLOATS and float(number) != number for number in integers
            )

    def kind(self, current: str) -> str:
        """Return the column kind that can store all values, given its `current` kind."""
        if self._usual_kind == "int":
            return "uint" if self._fits_uint and not self._fits_int else current
        if self._has_floats or not self._has_large_integers:
            return "float"
        return "int" if self._fits_int else "uint" if self._fits_uint else "float"

    @property
    def is_rounded(self) -> bool:
        """Whether a measurement has integers that no column can hold exactly."""
        return self._has_large_integers and self.kind("int") == "float"
