"""Reruns of a model: without faults for a report, and with other seeds for `lab.anomalies`.

`reporting` and `analytics` cannot simulate, so they depend only on this interface. The root of the
package, which knows all layers, provides the functions of `experiments`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.analytics.fault_effects.counterfactual import Counterfactual
    from foundation_lab.experiments.impact.result import Impact
    from foundation_lab.recording.recording import Recording

counterfactual_for_report: Callable[[Recording], Counterfactual | str]
"""Returns the repeat of a run without any fault, or else a clause that says why it has none."""

impact_for_report: Callable[[Recording, int], Impact | str]
"""Returns `lab.impact` for a run with so many separate faults, or likewise a clause."""
