import copy
import pickle
from pathlib import Path

import pytest

from foundation_lab.alerting import Secret


def test_secret_is_read_from_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TOKEN", "S3CRET\n")
    secret = Secret.from_env("TOKEN")
    assert secret.reveal() == "S3CRET"
    assert str(secret) == "<Secret from the environment variable TOKEN>"
    monkeypatch.delenv("TOKEN")
    with pytest.raises(ValueError, match="The environment variable TOKEN is not set"):
        Secret.from_env("TOKEN")


def test_secret_is_read_from_a_file(tmp_path: Path) -> None:
    file = tmp_path / "token"
    file.write_bytes(b"\xef\xbb\xbfS3CRET\r\n")
    assert Secret.from_file(file).reveal() == "S3CRET"
    assert "S3CRET" not in repr(Secret.from_file(file))


@pytest.mark.parametrize(
    ("content", "problem"),
    [(b"\n", "is empty"), (b"S3CRET\nb", "line break"), (b"S3CRET\xff", "not valid UTF-8")],
)
def test_unusable_file_is_refused_without_its_content(
    tmp_path: Path, content: bytes, problem: str
) -> None:
    file = tmp_path / "token"
    file.write_bytes(content)
    with pytest.raises(ValueError, match=problem) as caught:
        Secret.from_file(file)
    assert "S3CRET" not in str(caught.value)
    with pytest.raises(ValueError, match="nothing: No such file"):
        Secret.from_file(tmp_path / "nothing")


def test_secret_cannot_be_stored() -> None:
    secret = Secret("S3CRET")
    assert secret == Secret("S3CRET")
    assert len({secret, Secret("S3CRET")}) == 1
    for store in (pickle.dumps, copy.copy):
        with pytest.raises(TypeError, match="cannot be copied or pickled"):
            store(secret)


def test_file_that_powershell_wrote_is_read(tmp_path):
    (tmp_path / "key").write_bytes("\ufeffS3CRET\r\n".encode("utf-16-le"))
    assert Secret.from_file(tmp_path / "key").reveal() == "S3CRET"
