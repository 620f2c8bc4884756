"""Standard input, pipes, and empty files beside others."""

import gzip
import io
import os
import shutil
import tempfile
import threading
from types import SimpleNamespace

import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from tests.platforms import needs

LINE = b'::1 - - [02/Mar/2026:12:00:01 +0000] "GET /cart HTTP/1.1" 200 612 0.250\n'


@pytest.fixture
def send(monkeypatch, tmp_path):
    """Replace standard input, and check that no temporary file is left."""
    (folder := tmp_path / "temporary").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(folder))
    yield lambda content: monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(content)))
    assert not list(folder.iterdir())


def test_standard_input_is_read_like_a_file_of_that_name(send, tmp_path, monkeypatch):
    content = gzip.compress(LINE * 3 + b"cut\n")
    monkeypatch.chdir(tmp_path)
    (tmp_path / "stdin").write_bytes(content)
    send(content)
    with pytest.warns(formats.NotAllRead, match="The first: stdin: line 4"):
        piped, saved = formats.read("-"), formats.read("stdin")
    assert (piped.digest, piped.facts) == (saved.digest, saved.facts)


def test_standard_input_may_have_only_text(monkeypatch):
    monkeypatch.setattr("sys.stdin", io.StringIO(LINE.decode()))
    assert len(formats.read("-").calls) == 1


def test_refusal_names_standard_input(send):
    send(b"")
    with pytest.raises(InvalidFile, match=r"^stdin: the file is empty"):
        formats.read("-")


def test_input_that_would_fill_the_disk_is_refused(send, monkeypatch):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=3 * len(LINE)))
    send(LINE * 2)
    with pytest.raises(InvalidFile, match=r"stdin: the input exceeds 108 bytes.*TMPDIR"):
        formats.read("-")


@needs("os.mkfifo")
@pytest.mark.parametrize(("name", "service"), [("shop.log", "shop"), ("63", "pipe-63")])
def test_named_pipe_is_read(tmp_path, name, service):
    os.mkfifo(pipe := tmp_path / name)
    writer = threading.Thread(target=pipe.write_bytes, args=[LINE], daemon=True)
    writer.start()
    assert formats.read(pipe).calls["service"].to_list() == [service]
    writer.join()


@pytest.mark.parametrize("content", [b"", b" \n", gzip.compress(b"", mtime=0), b"time,duration\n"])
def test_empty_file_beside_a_full_one_is_left_out(tmp_path, content):
    (empty := tmp_path / "new.log").write_bytes(content)
    (full := tmp_path / "old.log").write_bytes(LINE)
    recording = formats.read(empty, full)
    assert (recording.facts.name, len(recording.calls)) == ("old", 1)
    assert f"{empty}: the file has no data" in recording.describe()
    with pytest.raises(InvalidFile, match=r"new\.log: the (file is empty|table has no rows)"):
        formats.read(empty, empty)
