"""The explanation of a stall names the places in the user's code and in libraries."""

import threading

import simpy

from foundation_lab.testing.races.pytest_rounds import stalls


def stacks(*files):
    return "".join(
        f'Thread 1 (most recent call first):\n  File "{each}", line 7 in f\n' for each in files
    )


def test_threads_that_wait_in_python_or_in_this_package_are_not_named():
    idle = stacks(threading.__file__, stalls.__file__)
    assert stalls.explain_stall(idle).startswith(f"{stalls.BLOCKED}. ")
    text = stalls.explain_stall(idle + stacks(simpy.__file__, "shop.py")).replace("\\", "/")
    assert text.startswith(f"{stalls.BLOCKED} in shop.py:7 and simpy/__init__.py:7. ")


def test_stall_grows_while_all_threads_wait_for_locks_and_use_no_cpu(tmp_path, monkeypatch):
    monkeypatch.setattr(stalls, "_PROCESSES", tmp_path)
    stall, process = stalls.Stall(7), tmp_path / "7"
    assert stall.measure(5) == 0
    (process / "task" / "7").mkdir(parents=True)

    def measure(user, system, wait="futex_wait"):
        fields = f"7 (a (b) c) S 1 7 7 0 -1 0 90 0 0 0 {user} {system} 0 0 20 0 1 0 55"
        (process / "stat").write_text(fields)
        (process / "task" / "7" / "wchan").write_text(wait)
        return stall.measure(2)

    assert [measure(0, 0), measure(0, 0), measure(0, 0, "pipe_read")] == [2, 4, 4]
    assert [measure(3, 0), measure(3, 0), measure(3, 1), measure(3, 1)] == [0, 2, 0, 2]


def test_file_is_named_from_the_nearest_folder_of_modules(tmp_path, monkeypatch):
    for folder in (tmp_path / "app", tmp_path):
        monkeypatch.syspath_prepend(folder)
    assert " in shop.py:7. " in stalls.explain_stall(stacks(tmp_path / "app" / "shop.py"))
