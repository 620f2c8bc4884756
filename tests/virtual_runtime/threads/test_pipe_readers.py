"""A daemon that reads a pipe through a file object lets others run, and outlives its test."""

import io
import os
from unittest import mock

import pytest

from tests.testing.inner import run_pytest

pytest_plugins = ["pytester"]

ECHO = """
import functools, os, queue, threading, pytest

@functools.cache
def echo():
    reading, writing = os.pipe()
    lines, file = queue.Queue(), os.fdopen(reading, {mode!r})

    def serve():
        with file:
            for line in file:
                lines.put(len(line))

    thread = threading.Thread(target=serve, daemon=True)
    thread.start()
    return writing, lines, thread

@pytest.mark.parametrize("length", [2, 3, 4])
def test_echo(length, {fixture}):
    writing, lines, thread = echo()
    os.write(writing, b"x" * (length - 1) + b"\\n")
    assert lines.get(timeout=5) == length
    if length == 4:
        os.close(writing)
        thread.join()
"""


@pytest.mark.skipif("sys.platform == 'win32'", reason="its pipes cannot be polled like sockets")
@pytest.mark.parametrize("mode", ["rb", "r"])
@pytest.mark.parametrize(("fixture", "options"), [("virtual_time", []), ("", ["--lab-virtual"])])
def test_reader_serves_later_tests(pytester, mode, fixture, options):
    pytester.makepyfile(ECHO.format(mode=mode, fixture=fixture))
    run_pytest(pytester, *options).assert_outcomes(passed=3)


def test_end_for_writing_refuses_to_read(virtual_time):
    reading, writing = os.pipe()
    with (
        os.fdopen(reading),
        os.fdopen(writing, "wb", 0) as file,
        pytest.raises(OSError, match="read"),
    ):
        file.read(1)


def test_stand_in_for_a_file_is_left_alone(virtual_time):
    with mock.patch("io.open", return_value=io.StringIO("text")):
        assert os.fdopen(99).read() == "text"
