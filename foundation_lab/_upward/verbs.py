"""The functions of `lab` that lower layers call, for methods such as `run.plot` and to open paths.

As in `repeats`, the root of the package provides them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from foundation_lab.analytics.explore.result import Analysis
    from foundation_lab.charts.plotly.figure import Figure
    from foundation_lab.investigation import Investigation
    from foundation_lab.recording.recording import Recording

investigate: Callable[..., Investigation]
load: Callable[..., object]
percentiles: Callable[..., Analysis]
plot: Callable[..., Figure]
read: Callable[..., Recording]
read_calls: Callable[..., Recording]
report: Callable[..., Path]
