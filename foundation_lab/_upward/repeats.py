"""The one service that a report needs from a higher layer: a repeat of its run without faults.

`reporting` cannot simulate, so it depends only on this interface. The root of the package, which
knows all layers, provides the function of `experiments`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.recording import Recording
    from foundation_lab.summary.faults import Counterfactual

counterfactual_for_report: Callable[[Recording], Counterfactual | str]
"""Returns the repeat of a run without any fault, or else a clause that says why it has none."""
