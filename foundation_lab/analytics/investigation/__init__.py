"""What changed in a recording, which service explains it, and what happened at the same time.

`search` finds the incidents in a table of windows, which `inquiry` fills for a recording in memory,
and `survey` for one that is too large to load.

For the `period` of each incident, `attribution` ranks the services by the times, errors and
`shapes` of their `traces`, and `load` says what filled a queue. `sources` finds `clues` in logs,
metrics and routes, and `verdict` weighs them against the traces. `timeline` and `result` put the
answer into words. Start with `investigation`.
"""

from foundation_lab.analytics.investigation.attribution import service_blame
from foundation_lab.analytics.investigation.investigation import investigate
from foundation_lab.analytics.investigation.result import Investigation

__all__ = ["Investigation", "investigate", "service_blame"]
