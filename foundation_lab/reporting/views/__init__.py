"""Interactive views for notebooks and HTML pages that need no widgets, kernel or network.

In JupyterLab, views and charts follow its theme, while reports follow the system's. In other
editors and untrusted notebooks, interactive charts ignore the editor's theme. VS Code needs its
Jupyter extension, and Colab loads plotly.js over the network.

Python renders HTML and SVG from a summary whose size is independent of the number of events, and
each view has a script in `charts/page/assets`. Reports are built from the same fragments.

- `services`: the playback view, with data from `activity`.
- `latencies`: the latency explorer, built from `filters`, `examples` and `listing`.
- `offered`: the waterfalls that a report's charts open, where it has no explorer.
- `live`: a running simulation, with data from `live_requests`.
- `incidents`: the incident timeline.
- `resources`: the queues of a SimPy model.
- `windows`: the windows of time that these share.
"""

from foundation_lab.documents.view import View
from foundation_lab.recording.in_code import run_with_digest
from foundation_lab.reporting.views.latencies import explore
from foundation_lab.reporting.views.services import playback

__all__ = ["View", "explore", "playback", "run_with_digest"]

__dir__ = __all__.copy  # completion offers only these
