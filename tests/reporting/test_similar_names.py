"""Long names that differ only in the middle stay distinguishable wherever they are drawn."""

import re
from functools import cache

import pytest

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.charts.drawing.labels import fitted, split_at_difference
from foundation_lab.reporting import views

REGIONS = ("west1", "west2")
CLIENTS = [f"checkout-frontend-europe-{region}-production-canary" for region in REGIONS]
DATABASES = [f"postgres-primary-europe-{region}-production-main" for region in REGIONS]
NESTED = [*CLIENTS, f"{CLIENTS[1]} (end to end)", "jobs"]


def regions(seed=1):
    sim = fl.Simulation(seed)
    databases = [fl.Backend(sim, name, service_time=0.02) for name in DATABASES]

    def read_both():
        for db in databases:
            yield from db.request()

    for client, db, start in zip(CLIENTS, databases, (5, 15), strict=True):
        fl.Workload(sim, client, fl.poisson(5), read_both)
        fl.inject(sim, db, fl.Outage(), when=fl.Window(start=start, duration=4))
    return sim


@cache
def run():
    return lab.run(regions, until=25)


def regions_after(start, texts):
    """Return the regions that the texts with some start still show."""
    return {each for text in texts if start in text for each in REGIONS if each in text}


def texts_of(figure):
    layout = figure.layout
    titles = [axis.title.text or "" for axis in figure.select_yaxes()]
    texts = [each.text for each in layout.annotations] + [each.name or "" for each in layout.shapes]
    return [text.replace("<br>", "") for text in titles + texts]


def test_the_boxes_of_the_playback_differ():
    names = re.findall(r'<text x="8" y="17"[^>]*>([^<]*)', views.playback(run()).body)
    assert regions_after("check", names) == regions_after("postg", names) == {*REGIONS}


def test_a_box_says_for_which_of_two_similar_services_it_waits():
    boxes = views.playback(run()).data["services"].values()
    texts = [text for box in boxes for text in box.get("callees", ()) if text]
    assert texts
    assert all(re.search("west[12]", text[:22]) for text in texts)


def test_the_plot_of_an_impact_names_each_stream_and_fault():
    texts = texts_of(lab.impact(run()).plot())
    assert regions_after("check", texts) == regions_after("outage", texts) == {*REGIONS}


def test_a_waterfall_names_each_service():
    request = run().requests.filter(outcome="ok")["correlation_id"][0]
    assert regions_after("postg", texts_of(run().plot(request=request))) == {*REGIONS}


@pytest.mark.parametrize("longest", [13, 16, 24, 40])
def test_fitted_labels_keep_every_difference(longest):
    labels = fitted(NESTED, longest)
    assert len(set(labels)) == len(NESTED)
    assert max(map(len, labels)) <= longest
    assert ["west1" in labels[0], "west2" in labels[1], labels[3]] == [True, True, "jobs"]


def test_the_ends_that_a_narrow_screen_shows_differ():
    ends = [end[:20] for _, end in split_at_difference(NESTED)[:3]]
    assert len(set(ends)) == 3
