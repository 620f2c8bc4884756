"""Results whose figures are written by hand, so that nothing has to run."""

from base64 import b64decode
from types import SimpleNamespace

from bs4 import BeautifulSoup

from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.experiments.sweep.results import Results, SettingRuns
from foundation_lab.recording.work.kinds import REQUESTS


def measured(**figures):
    """Return the run of a function that returns these numbers."""
    return Outcome(figures=figures, measured=tuple(figures))


def served(success=1.0, mean=0.1, p99=0.5, **own):
    """Return the run of a simulation with requests, and with measures of the user's own."""
    figures = {"success": success, "mean": mean, "p99": p99, "in_flight": 0, **own}
    return Outcome(digest="d", figures=figures, work=REQUESTS, measured=tuple(own))


def results_of(settings, outcomes):
    """Return results from a list of outcomes for each setting."""
    runs = [
        SettingRuns(
            setting, SimpleNamespace(takes_seed=True), list(range(len(own))), dict(enumerate(own))
        )
        for setting, own in zip(settings, outcomes, strict=True)
    ]
    return Results("shop", runs)


def over_n(*outcomes):
    """Return results for n=1, 2, …; a setting has one outcome, or a list of them."""
    lists = [each if isinstance(each, list) else [each] for each in outcomes]
    return results_of([{"n": n} for n in range(1, len(lists) + 1)], lists)


def costs(*values):
    """Return results for n=1, 2, …; a setting has one cost, or a list of them."""
    lists = [each if isinstance(each, list) else [each] for each in values]
    return over_n(*([measured(cost=cost) for cost in each] for each in lists))


def settings_in(result):
    """Return the table with a row for each setting, as it is displayed."""
    return next(each for each in result._blocks() if getattr(each, "name", "") == "sweep").layout()


def slider_panel(view):
    """Return the sliders of a view, which a notebook receives as a picture."""
    picture = BeautifulSoup(view._repr_html_(), "html.parser").select_one("img[alt^=Sliders]")
    return picture and BeautifulSoup(b64decode(picture["src"].partition(",")[2]), "html.parser")


def rows_in(element):
    """Return the texts in the body of each table within some HTML."""
    return [[cell.text for cell in row.select("td")] for row in element.select("tbody tr")]
