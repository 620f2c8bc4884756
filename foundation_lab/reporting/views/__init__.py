"""Interactive views for notebooks and pages; they need no widgets, no kernel and no network.

Python draws HTML and SVG from a summary whose size does not depend on the number of events. One
script, ``templates/view.js``, adds the slider, the selection and the theme. Reports consist of the
same fragments.

Start with `view`. `services` draws the playback, from `activity`. `latencies` draws
the explorer, from `filters`, `examples`, `listing` and `waterfalls`. `live` draws a running
simulation, and `incidents` the timeline. All use `drawing`.
`resources` draws the queues of a SimPy model.
"""

from foundation_lab.reporting.views.latencies import explore
from foundation_lab.reporting.views.services import playback
from foundation_lab.reporting.views.view import View

__all__ = ["View", "explore", "playback"]

__dir__ = __all__.copy  # completion offers only these
