"""Add-on: root cause analysis of what changed, which service explains it, and what coincided.

This add-on is supported, not extended. Start with `investigation`.

- `search`: finds incidents in a table of time windows.
- `inquiry`, `survey`: build that table, for a recording in memory and for one too large to load.
- `period`: pairs the period of an incident with its baseline.
- `attribution`: ranks services by their latency, errors and call structure (see `traces` and
  `shapes`).
- `load`: finds what filled a queue.
- `sources`, `clues`: collect and rank evidence from logs, metrics and routes.
- `verdict`: weighs that evidence against the traces.
- `timeline`, `result`: present the findings.
"""

from foundation_lab.investigation.investigation import investigate
from foundation_lab.investigation.result import Investigation

__all__ = ["Investigation", "investigate"]
