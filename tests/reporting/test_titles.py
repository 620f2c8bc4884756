"""A run that was given no name is called after its model function."""

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.reporting import views


def bakery(seed=1, name=None):
    sim = fl.Simulation(seed) if name is None else fl.Simulation(seed, name=name)
    fl.Workload(sim, "web", fl.poisson(5), fl.Backend(sim, "db", service_time=0.01).request)
    return sim


@pytest.mark.parametrize(
    ("model", "title"),
    [
        (bakery, "bakery"),
        (lambda seed: bakery(seed, "corner shop"), "corner shop"),
        (lambda seed: bakery(seed), "simulation"),  # noqa: PLW0108  (it has no name)
    ],
)
def test_reports_and_views_have_the_same_name(model, title, tmp_path):
    run = lab.run(model, until=2)
    report = run.report(tmp_path / "report.md", appendix=False).read_text(encoding="utf-8")
    assert report.startswith(f"# {title}\n")
    assert views.playback(run).title == f"Services of {title} over time"
    assert views.explore(run).title == f"Requests of {title}"
    assert f">{title}</code> · seed" in run._repr_html_()
