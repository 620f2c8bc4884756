"""What changed in a recording, which service explains it, and what happened at the same time.

`traces` prepares the calls. `worst_period` finds periods in which requests as a whole were worse,
and `clusters` those in which few of them were. `blame` ranks the services by times, errors and
`shapes` of traces. `findings` chooses among the periods.

`sources` finds `clues` in logs, metrics and routes, and `verdict` weighs them against the traces.
`inquiry` combines these steps, and `result` puts the answer into words. Start with `investigation`.
"""

from foundation_lab.analytics.investigation.blame import service_blame
from foundation_lab.analytics.investigation.investigation import investigate
from foundation_lab.analytics.investigation.result import Investigation

__all__ = ["Investigation", "investigate", "service_blame"]
