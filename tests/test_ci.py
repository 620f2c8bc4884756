"""`.ci/run`, in a project whose jobs only say that they ran."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.platforms import not_on_windows
from tests.suites import SUITES

pytestmark = not_on_windows("`.ci/run` does not run: it is a script for bash")

SCRIPT = Path(__file__).parents[1] / ".ci" / "run"
README = "<!-- tests -->\n```sh\necho installed && echo '=== 3 passed ==='\n```\n"
MAKE = """
job=$3
echo "$job has $PYTEST_XDIST_AUTO_NUM_WORKERS workers and the options $PYTEST_ADDOPTS"
case " $FAILING " in *" $job "*) echo "make: *** [$job] Error 1"; exit 2;; esac
"""


@pytest.fixture
def ci(tmp_path):
    (tmp_path / ".ci").mkdir()
    shutil.copy(SCRIPT, tmp_path / ".ci")
    (tmp_path / "README.md").write_text(README, encoding="utf-8")
    for name, text in {".ci/programs": "", "make": MAKE, "getconf": "echo $CORES"}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n", encoding="utf-8")
        (tmp_path / name).chmod(0o755)

    def run(*arguments, failing="", cores=2):
        path = f"{tmp_path}{os.pathsep}{os.environ['PATH']}"
        return subprocess.run(
            ["bash", ".ci/run", *arguments],
            cwd=tmp_path,
            env=os.environ | {"PATH": path, "FAILING": failing, "CORES": str(cores)},
            capture_output=True,
            text=True,
            check=False,
        )

    return run


def results_in(output):
    rows = output.partition("last line\n")[2].splitlines()
    return dict(row.split()[:2] for row in rows if not row.startswith("To repeat"))


def test_every_job_runs_after_a_failure_and_a_table_ends_the_output(ci):
    jobs = ci("--list").stdout.split()
    done = ci(failing="test-newer static")
    expected = dict.fromkeys(jobs, "passed") | {"test-newer": "FAILED", "static": "FAILED"}
    assert results_in(done.stdout) == expected
    assert done.stdout.endswith("To repeat what failed: .ci/run test-newer static\n")
    assert done.returncode == 1
    assert all(done.stdout.count(f"======== {job}\n") == 1 for job in jobs)


def test_the_job_named_test_is_the_command_of_the_readme(ci):
    done = ci("test")
    assert results_in(done.stdout) == {"test": "passed"}
    assert done.stdout.endswith(" s  3 passed\n")
    assert done.returncode == 0


@pytest.mark.parametrize(("other", "is_ignored"), [("test-manual", True), ("docs", False)])
def test_the_manual_is_tested_in_exactly_one_job(ci, other, is_ignored):
    output = ci("suite-project", other, cores=1).stdout.partition("last line")[0]
    project_log, _, other_log = output.partition(f"======== {other}")
    assert ("--ignore=tests/manual" in project_log) == is_ignored
    assert "--ignore" not in other_log


def test_every_suite_has_one_job(ci):
    command = subprocess.check_output(["bash", SCRIPT, "--print"], text=True)
    jobs = ci("--list").stdout.split()
    suites = [job.removeprefix("suite-") for job in jobs if job.startswith("suite-")]
    assert sorted([*re.findall(r"--suite (\w+)", command), *suites]) == sorted(SUITES)


@pytest.mark.parametrize(("part", "status"), [("runtime", 0), ("internals", 0), ("all", 1)])
def test_missing_python_fails_only_the_release_job(tmp_path, monkeypatch, part, status):
    (tmp_path / "micromamba").symlink_to(shutil.which("false"))
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    command = ["bash", SCRIPT.with_name("pythons"), part, "3.14"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == status
    assert "NO TEST RAN" in done.stderr


def test_a_single_job_that_fails_fails_the_run(ci):
    done = ci("docs", failing="docs")
    assert (results_in(done.stdout), done.returncode) == ({"docs": "FAILED"}, 1)


@pytest.mark.parametrize(
    ("cores", "jobs", "workers"),
    [(1, 2, 0), (2, 2, 0), (2, 1, 2), (3, 2, 0), (8, 2, 4), (8, 1, 8)],
)
def test_the_jobs_share_the_cores(ci, cores, jobs, workers):
    done = ci(*["docs", "floors"][:jobs], cores=cores)
    assert f"docs has {workers} workers" in done.stdout


def test_the_quick_suite_gets_all_cores_before_the_other_jobs_start(ci, tmp_path):
    readme = README.replace("echo '=== 3 passed ==='", "printenv PYTEST_XDIST_AUTO_NUM_WORKERS")
    (tmp_path / "README.md").write_text(readme, encoding="utf-8")
    done = ci("docs", "floors", "test", cores=8)
    assert done.stdout.split("======== ")[1].split() == ["test", "installed", "8"]
    assert "docs has 4 workers" in done.stdout


def test_an_unknown_job_is_refused_before_anything_runs(ci):
    done = ci("static", "doc")
    assert (done.returncode, done.stdout) == (2, "")
    assert "there is no job 'doc'; the jobs are: test " in done.stderr
