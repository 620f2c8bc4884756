"""What `lab.overview` accepts and refuses, and what can be done with its result."""

import pickle

import polars as pl
import pytest

import foundation_lab as fl
from foundation_lab import lab
from tests.analytics import kinds
from tests.analytics.overview.models import depot, depot_run, kiosk_run
from tests.reporting.pages import ATTACK, Page


def test_a_saved_run_has_the_same_overview(tmp_path):
    depot_run().save(tmp_path / "run")
    saved, original = lab.overview(tmp_path / "run"), lab.overview(depot_run())
    assert saved.series.equals(original.series)
    assert saved._repr_html_() == original._repr_html_()


def test_nothing_is_rerun():
    builds = []

    def counted(seed=1):
        builds.append(seed)
        return depot(seed)

    found = lab.overview(lab.run(counted, until=40))
    assert (bool(found._repr_html_()), bool(found.plot().data), builds) == (True, True, [1])


def test_a_pickle_has_the_whole_result_and_no_recording():
    found = lab.overview(depot_run())
    pickled = pickle.dumps(found)
    assert pickle.loads(pickled)._repr_html_() == found._repr_html_()
    assert len(pickled) < len(pickle.dumps(depot_run())) / 2


def test_keys_of_a_dict_keep_their_type():
    found = lab.overview({2: kiosk_run(), 4: kiosk_run(seconds=0.1)})
    assert found.frame["run"].to_list() == found.resources["run"].to_list() == [2, 4]
    assert found.to_pandas()["run"].tolist() == [2, 4]


def test_a_log_with_one_timestamp_has_one_window():
    found = lab.overview(pl.DataFrame({"time": [5.0], "duration": 0.0, "outcome": "ok"}))
    assert (found.frame["count"].item(), found.series["start"].n_unique()) == (1, 1)
    assert found._repr_html_()


@pytest.mark.parametrize(
    ("data", "options", "error", "message"),
    [
        (kinds.metrics, {}, ValueError, r"lab\.plot"),
        (kiosk_run, {"stream": "wbe"}, ValueError, "'web'"),
        (kiosk_run, {"window": "1us"}, ValueError, "windows"),
        (kiosk_run, {"windows": 2}, TypeError, "mean window"),
    ],
)
def test_unsuitable_input_is_refused_with_a_remedy(data, options, error, message):
    with pytest.raises(error, match=message):
        lab.overview(data(), **options)


@pytest.mark.parametrize("count", [1, 20])
def test_names_stay_text(count):
    sim = fl.Simulation(1)
    db = fl.Backend(sim, ATTACK, service_time=0.1, concurrency=50)
    for number in range(count):
        fl.Workload(sim, f"{ATTACK}{number}", fl.constant_rate(1), db.request)
    fl.inject(sim, db, fl.Outage(), when=fl.Window(start=2, duration=1))
    run = lab.run(sim, until=5)
    found = lab.overview({ATTACK: run, "other": run})
    for html in (found._repr_html_(), found._graphic().fragment()):
        page = Page(html)
        assert not any("onerror" in attributes for _, attributes in page.elements)
        assert not any(script.startswith("alert") for script in page.scripts)
    assert "<script" not in str(found.plot().to_dict())
