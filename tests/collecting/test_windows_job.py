"""How a command starts and stops on Windows."""

import os
import signal
import socket
import sys
from contextlib import suppress

import pytest

from foundation_lab import lab
from foundation_lab.collecting import command
from tests.collecting.senders import sender

pytestmark = pytest.mark.skipif(sys.platform != "win32", reason="needs the processes of Windows")


def collect(words, folder, **options):
    return lab.collect(words, out=folder / "run", note=lambda _line: None, **options)


@pytest.fixture
def serve(tmp_path, monkeypatch):
    """Put serve.cmd on the PATH; it passes its arguments on to Python."""
    folder = tmp_path / "my programs"
    folder.mkdir()
    (folder / "serve.cmd").write_text(f'@"{sys.executable}" -S %*\n')
    monkeypatch.setenv("PATH", str(folder), prepend=os.pathsep)


def test_batch_file_on_the_path_gets_its_arguments_unchanged(tmp_path, serve):
    code = "import sys; sys.exit(7 * (sys.argv[1:] == ['a&b', 'c d']))"
    assert collect(["serve", "-c", code, "a&b", "c d"], tmp_path).exit_code == 7


def test_application_is_awaited_after_its_launcher_has_exited(tmp_path):
    launcher = "import subprocess, sys; subprocess.Popen(sys.argv[1:])"
    done = collect([sys.executable, "-S", "-c", launcher, *sender()], tmp_path)
    assert len(done.recording.calls) == 1


@pytest.mark.parametrize(
    ("interrupts", "in_notebook", "code"), [(0, False, 0), (1, True, 130), (2, False, 130)]
)
def test_stop_ends_the_application_below_a_batch_file(
    serve, monkeypatch, interrupts, in_notebook, code
):
    monkeypatch.setattr(command, "in_notebook", lambda: in_notebook)
    running = command.Command()
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(60)
        waits = f"import socket; socket.create_connection({server.getsockname()}).recv(1)"
        with running.running(["serve", "-c", waits], os.environ):
            connection, _ = server.accept()
            for _ in range(interrupts):
                assert not running.has_ended
                signal.raise_signal(signal.SIGINT)
            assert running.has_ended == bool(interrupts)
    with connection, suppress(ConnectionResetError):
        connection.settimeout(60)
        assert connection.recv(1) == b""
    assert running.exit_code == code


def test_ctrl_c_has_the_exit_code_of_a_shell(tmp_path):
    code = "import os; os._exit(0xC000013A - 2**32)"
    assert collect([sys.executable, "-S", "-c", code], tmp_path).exit_code == 130
