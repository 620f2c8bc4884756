"""The figure that all charts return: plotly's, which also has a picture for exported notebooks."""

from __future__ import annotations

import hashlib
import sys
from copy import deepcopy
from typing import TYPE_CHECKING, Any, Final

import plotly.graph_objects as go

from foundation_lab.charts.plotly.templates import TEMPLATE, theme_of
from foundation_lab.charts.plotly.theme import notebook_style
from foundation_lab.charts.plotly.writing import to_plotly
from foundation_lab.charts.svg.page import picture

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.chart import Chart

_INTERACTIVE: Final = "application/vnd.plotly.v1+json"

_NO_PICTURE: Final = (
    "This figure was edited, so only plotly can draw it. Use write_image() or write_html(), or "
    "add it to a report. A title that you pass to plot(title=...) does not count as an edit."
)

_NO_TEMPLATE: Final[dict[str, Any]] = {"template": {}}
"""Without this, plotly loads its default template, only for it to be replaced."""


class Figure(go.Figure):  # type: ignore[misc]
    """A plotly figure whose output in a notebook includes a picture, and follows a dark theme.

    JupyterLab and VS Code show the interactive figure. Exported pages and sites such as GitHub have
    no plotly.js, and show the picture, which a figure has only until it is edited.
    """

    _chart: Chart | None = None
    _unedited: bytes = b""
    """The digest of the figure as it was made from its chart."""

    def svg(self) -> str:
        """Return a picture of the figure, drawn without a browser.

        The picture is dark where the page that shows it, or else the system, has a dark theme.

        Raises:
            ValueError: The figure was edited.
        """
        chart = chart_of(self)
        if chart is None:
            raise ValueError(_NO_PICTURE)
        return picture(chart)

    def show(self, *arguments: Any, **options: Any) -> None:
        """Show the figure as plotly does; in a notebook, add the picture and the dark theme."""
        display = sys.modules.get("IPython.display")
        bundle = {} if arguments or options or display is None else self._repr_mimebundle_()
        if display is None or set(bundle) != {_INTERACTIVE}:
            super().show(*arguments, **options)
            return
        if chart := chart_of(self):
            bundle["image/svg+xml"] = picture(chart)
        else:  # an exported page says this in its place
            bundle["text/plain"] = _NO_PICTURE
        display.display(bundle, raw=True)
        style = notebook_style(can_darken=theme_of(bundle[_INTERACTIVE]["layout"]) == "ours")
        display.display({"text/html": style, "text/plain": ""}, raw=True)

    def _ipython_display_(self) -> None:
        import plotly.io  # noqa: PLC0415  (chooses a renderer when it is imported)

        if plotly.io.renderers.render_on_display and plotly.io.renderers.default:
            self.show()
        else:
            super()._ipython_display_()

    def __reduce__(self) -> Any:
        """Let copies and pickles of an unedited figure keep its chart, which plotly would drop."""
        if chart := chart_of(self):
            return figure_of, (chart,)
        return super().__reduce__()


def chart_of(figure: go.Figure) -> Chart | None:
    """Return the chart of one of our figures; ``None`` if it was edited, or is the user's own."""
    if isinstance(figure, Figure) and figure._chart and figure._unedited == _digest(figure):
        return figure._chart
    return None


def figure_of(chart: Chart) -> Figure:
    """Return a chart as a figure, whose panels can be selected with ``row``."""
    traces, layout = to_plotly(chart)
    figure = Figure(layout=_NO_TEMPLATE)
    figure.set_subplots(rows=len(chart.panels), cols=1)
    figure.add_traces(traces)
    grid = figure.layout.to_plotly_json()
    axes = {name: axis | layout.get(name, {}) for name, axis in grid.items() if "axis" in name}
    # `update_layout` gives the same, but takes twice as long.
    figure.layout = layout | axes | _NO_TEMPLATE
    _set_template(figure)
    figure._chart, figure._unedited = chart, _digest(figure)
    return figure


def _digest(figure: Figure) -> bytes:
    return hashlib.sha256(figure.to_json().encode(errors="surrogatepass")).digest()


def _set_template(figure: Figure) -> None:
    """Set the first template unchecked, as plotly sets its default; a check imports all traces."""
    figure.layout._validate = False
    figure.layout.template = deepcopy(TEMPLATE)
    figure.layout._validate = True
