import pytest


@pytest.fixture(autouse=True)
def own_surroundings(tmp_path, monkeypatch):
    monkeypatch.setenv("FOUNDATION_LAB_CACHE", str(tmp_path / "cache"))
    monkeypatch.delenv("FOUNDATION_LAB_HEADERS", raising=False)
