"""Playback and explorer, on runs whose numbers can be checked by hand. Seed 7."""

import re
from base64 import b64decode
from itertools import combinations, pairwise
from xml.etree import ElementTree as ET

import numpy as np
import pytest
from bs4 import BeautifulSoup

from foundation_lab import Backend, Simulation, analytics, formats, lab, request, services
from foundation_lab.analytics.waterfalls.requests import examples
from foundation_lab.reporting import views
from foundation_lab.reporting.views.activity import activity
from foundation_lab.reporting.views.examples import ExampleRanking, windows_of
from foundation_lab.reporting.views.services import BOX, arrange
from foundation_lab.reporting.views.windows import ViewWindows
from foundation_lab.units.clock import WallClock
from tests.reporting.pages import ATTACK, Page, render
from tests.reporting.views.recordings import burst
from tests.reporting.worlds import incident, thirty_services


def levels(recording, most=20):
    found = activity(recording, recording.calls, ViewWindows(recording.horizon, WallClock(), most))
    return {each.name: each for each in found.services}


def test_busy_workers_and_queues_are_means_over_each_window():
    found = levels(burst(), most=10)
    assert found["web"].busy == pytest.approx([0, 0, 1.5, 2.5, 1.5, 0.5, 0, 0, 0, 0])
    assert found["api"].busy[2:6] == pytest.approx([1, 2, 1.5, 0.5])
    assert found["api"].waiting[2:6] == pytest.approx([0.5, 0.5, 0, 0])
    assert found["db"].busy[2:6] == pytest.approx([0.5, 1, 1, 0.5])
    assert found["db"].waiting[2:6] == pytest.approx([0.5, 1, 0.5, 0])


def test_requests_that_never_end_are_in_progress_to_the_end():
    found = levels(burst(until=8))
    assert [found[name].busy[-1] for name in ("web", "api")] == pytest.approx([2, 2])


def test_queue_that_never_drains_grows_to_the_end():
    recording = lab.run("metastable_failure", until=70)
    counts = recording.counts
    left = counts["foundation.retry.attempt_start"] - counts["foundation.backend.served"]
    assert levels(recording, 70)["db"].waiting[-1] == pytest.approx(left, rel=0.1)
    assert "without an answer from db" in views.explore(recording).body


def test_playback_opens_at_the_worst_moment_or_the_given_one():
    worst = views.playback(burst()).body
    assert all(text in worst for text in ('"clock">5 s<', "2/2 busy, 1 wait", "waits for db"))
    assert "0/2 busy" in views.playback(burst(), at="15s").body


def test_playback_shows_faults_and_open_breakers_only_while_they_last():
    before, during = (views.playback(incident(), at=at).body for at in (10, "09:00:45"))
    assert "box fault" not in before
    assert "box open" not in before
    assert '"state">outage<' in during
    assert "box open" in during


def test_views_of_thirty_services_are_small_and_show_the_faulty_one():
    playback, explore = views.playback(thirty_services()), views.explore(thirty_services())
    assert "12 most affected of 31 services" in playback.body
    assert re.search(r'box fault"[^>]*><title>service_17 ', playback.body)
    assert len(playback.output().encode()) < 150_000
    assert len(explore.output().encode()) < 400_000


@pytest.mark.parametrize(
    "arrows", [[], [*pairwise(range(7)), (0, 6)], [(0, 1), (1, 2), (2, 0), (0, 3), (3, 2)]]
)
def test_boxes_do_not_overlap_or_leave_the_map(arrows):
    size, corners, paths = arrange(range(7), arrows)
    places = np.array(list(corners.values()))
    assert list(paths) == arrows
    assert ((places >= 0) & (places + BOX <= size)).all()
    assert all((abs(one - other) >= BOX).any() for one, other in combinations(places, 2))


def test_explore_says_where_the_time_of_a_request_went():
    assert "2 s in the queue of db, 2 s in db" in views.explore(burst()).body


@pytest.mark.parametrize(
    "limit",
    [
        lambda sim: services.Bulkhead(sim, "gate", max_concurrent=1, max_wait=None),
        lambda sim: services.LoadShedder(sim, "gate", max_concurrent=1, max_waiting=5),
    ],
    ids=["bulkhead", "load shedder"],
)
def test_wait_for_admission_belongs_to_the_limiter_and_not_to_its_caller(limit):
    sim = Simulation(seed=7)
    db, gate = Backend(sim, "db", concurrency=9, service_time=2), limit(sim)
    for _ in range(3):
        sim.process(request(sim, "web", lambda: gate.call(db.request)))
    sim.run()
    assert "4 s in the queue of gate, 2 s in db" in views.explore(sim.recording).body


def test_examples_include_the_slowest_request_of_each_window():
    requests, windows = analytics.requests(incident().calls), windows_of(incident())
    longest = [
        rows.select("duration", window=windows.of(rows["start"])).group_by("window").max().rows()
        for rows in (requests, requests[ExampleRanking(requests, windows).of_all()[:100]])
    ]
    assert sorted(longest[0]) == sorted(longest[1])


def test_paths_and_causes_of_examples_are_those_of_the_analyses():
    recording = incident()
    for each in examples(recording, analytics.requests(recording.calls).top_k(3, by="duration")):
        path = analytics.critical_path(recording.calls, each.request["correlation_id"])
        causes = analytics.causes(recording.events, each.request["sequence"])
        own = causes.filter(correlation_id=each.request["correlation_id"])
        # `critical_path` has only calls, so it gives a backoff to the call that it is in.
        calls = (step["parent" if step.get("is_backoff") else "sequence"] for step in each.path)
        assert {*calls} == {*path["sequence"]}
        assert [event["sequence"] for event in each.causes] == own["sequence"].to_list()


def test_calls_with_durations_have_slowest_requests_and_a_number_in_progress():
    assert "Slowest requests" in views.explore(burst()).body
    assert "unknown" not in views.playback(burst()).body


def test_log_without_durations_shows_its_failures_with_clock_times(tmp_path):
    line = '10.0.0.1 - - [02/Mar/2026:12:{:02}:00 +0000] "GET / HTTP/1.1" {} 5\n'
    (tmp_path / "access.log").write_text(
        "".join(line.format(n, 200 + n % 2 * 300) for n in range(9))
    )
    page = render(formats.read(tmp_path / "access.log"))
    text = Page(page).text
    assert "of 9 requests failed, from 12:01:00 to 12:07:00 UTC" in text
    tables = BeautifulSoup(page, "html.parser").select("#details table")
    (peaks,) = (table for table in tables if "most in flight" in table.text)
    assert "unknown" in [cell.text for cell in peaks.select("td")]
    assert "the number in progress is unknown" in text
    assert "Slowest" not in text
    assert not re.search("seed|virtual", text, re.IGNORECASE)


@pytest.mark.parametrize("draw", [views.playback, views.explore])
def test_output_is_a_valid_picture_whatever_the_names(draw):
    page = Page(draw(burst(f"\x1b{ATTACK}"))._repr_html_())
    assert [tag for tag, _ in page.elements] == ["div", "img", "script", "script"]
    picture = ET.fromstring(b64decode(page.elements[1][1]["src"].partition(",")[2]))
    assert "<script>alert(1)" in "".join(picture.itertext())
    assert not picture.findall(".//{*}script")


@pytest.mark.parametrize("draw", [views.playback, views.explore])
def test_view_of_an_empty_recording_says_so(draw):
    assert "ended in this recording" in draw(Simulation(seed=7).recording).body


def test_setting_replaces_html_by_a_picture(monkeypatch):
    view = views.playback(burst())
    assert view._repr_svg_() is None
    monkeypatch.setenv("FOUNDATION_LAB_PICTURES", "1")
    assert (view._repr_html_(), view._repr_svg_(), repr(view)) == (None, view.svg(), view.title)


def test_save_replaces_only_saved_views(tmp_path):
    path = views.playback(burst()).save(tmp_path / "view.html")
    assert "Slowest requests" in views.explore(burst()).save(path).read_text(encoding="utf-8")
    path.write_text("<html>mine")
    with pytest.raises(FileExistsError, match="is not a view"):
        views.explore(burst()).save(path)


def test_wrong_arguments_are_refused_with_a_remedy():
    with pytest.raises(TypeError, match="Expected a Recording, got DataFrame"):
        views.playback(burst().calls)
    with pytest.raises(ValueError, match="requests=0 is invalid"):
        views.explore(burst(), requests=0)
    with pytest.raises(ValueError, match="Pass a time from 0 s to 20 s"):
        views.playback(burst(), at=21)
