"""The functions of `lab` that lower layers call, for methods such as `run.plot` and to open paths.

As in `repeats`, the root of the package provides them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from foundation_lab.charts.plotly.figure import Figure
    from foundation_lab.investigation import Investigation

investigate: Callable[..., Investigation]
plot: Callable[..., Figure]
report: Callable[..., Path]
