"""The class of each kind of fault, whose attributes tell readers of a recording how it acts.

Those layers do not import `faults`, which needs SimPy. As in `repeats`, the root of the package
provides the function.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.faults.fault import Fault

class_of: Callable[[str], type[Fault]]
"""Returns the class with this `kind`, or else `Fault`, which has the default traits."""
