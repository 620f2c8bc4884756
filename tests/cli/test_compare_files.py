"""``foundation-lab compare BEFORE AFTER`` as the gate of a deployment."""

import json

import pytest

from foundation_lab import formats, lab
from tests.analytics.comparisons.models import bakery_run
from tests.cli.running import command_line, refused


def write_log(path, *, pay=100, minute=0, count=240):
    """Write a minute of an access log, with durations in microseconds."""
    lines = []
    for n in range(count):
        route, milliseconds = (f"/pay/{n}", pay) if n % 4 == 0 else ("/", 20)
        time = f"[02/Mar/2026:12:{minute:02}:{n * 60 // count:02} +0000]"
        lines.append(f'::1 - - {time} "GET {route} HTTP/1.1" 200 5 {1000 * milliseconds + n % 7}\n')
    path.write_text("".join(lines))


def compare(folder, *more, before="a.log", **after):
    write_log(folder / "a.log")
    write_log(folder / "b.log", minute=5, **after)
    return command_line("compare", before, "b.log", "--set", "unit=us", *more, folder=folder)


def test_a_slower_route_fails_the_gate_and_is_drawn(tmp_path):
    done = compare(tmp_path, "--out", "page.html", pay=300)
    assert done.returncode == 1
    assert done.stdout.splitlines()[1].startswith("`route = GET /pay/{id}` p50 latency rose ")
    assert " ×3" in done.stdout
    assert 'aria-label="regression"' in (tmp_path / "page.html").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("after", "measures"), [({}, []), ({"pay": 30}, ["latency"]), ({"count": 960}, ["rate"])]
)
def test_improvements_and_traffic_pass_the_gate(tmp_path, after, measures):
    done = compare(tmp_path, "--json", **after)
    assert done.returncode == 0
    assert [each["measure"] for each in json.loads(done.stdout)["findings"]] == measures


def test_a_saved_recording_is_compared_with_a_file(tmp_path):
    write_log(tmp_path / "old.log")
    formats.read(tmp_path / "old.log", unit="us").save(tmp_path / "saved")
    done = compare(tmp_path, "--json", "--by", "route", before="saved", pay=300)
    (finding,) = json.loads(done.stdout)["findings"]
    assert (finding["conditions"], finding["is_regression"]) == ({"route": "GET /pay/{id}"}, True)


def test_json_has_the_rows_of_the_frame(tmp_path):
    runs = bakery_run(baked=1), bakery_run(baked=0.3)
    folders = [run.save(tmp_path / name) for run, name in zip(runs, "ab", strict=True)]
    done = command_line("compare", *map(str, folders), "--json", folder=tmp_path)
    assert json.loads(done.stdout)["metrics"] == lab.compare(*folders).frame.to_dicts()


def test_the_gate_does_not_pass_on_too_few_requests_or_wrong_options(tmp_path):
    assert "needs 10 requests" in refused(compare(tmp_path, count=4))
    assert "--seeds only applies to scenarios" in refused(compare(tmp_path, "--seeds", "3"))
    assert "--by 'rout' is not a column" in refused(compare(tmp_path, "--by", "rout"))
    assert "BEFORE AFTER" in refused(command_line("compare", "a.log", folder=tmp_path))


def test_the_gate_does_not_pass_an_outage_in_a_folder_of_logs(tmp_path):
    for name, minute in {"old": 0, "new": 5}.items():
        (tmp_path / name).mkdir()
        write_log(tmp_path / name / "access.log", minute=minute)
    lines = (tmp_path / "new/access.log").read_text().splitlines(keepends=True)
    lines[100:140] = [line.replace(" 200 ", " 503 ") for line in lines[100:140]]
    (tmp_path / "new/access.log").write_text("".join(lines))
    done = command_line("compare", "old", "new", "--set", "unit=us", folder=tmp_path)
    assert done.returncode == 2
    assert done.stdout.splitlines()[1].startswith(
        "Overall error rate rose from 0 % to 16.7 %, but in a few bursts"
    )


def test_a_newly_missed_objective_leads_and_fails_the_command(tmp_path):
    limits = (("orders.p50", "52ms"),)
    bakery_run(limits=limits).save(tmp_path / "old")
    bakery_run(limits=limits, till=0.054).save(tmp_path / "new")
    done = command_line("compare", "old", "new", folder=tmp_path)
    assert done.returncode == 1
    assert "52 ms" in done.stdout.splitlines()[1]


@pytest.mark.parametrize(("least", "code"), [("0.05", 1), ("5", 2)])
def test_min_change_decides_the_exit_code(tmp_path, least, code):
    bakery_run().save(tmp_path / "old")
    bakery_run(till=0.055).save(tmp_path / "new")
    done = command_line("compare", "old", "new", "--min-change", least, folder=tmp_path)
    assert done.returncode == code
