import pytest

from foundation_lab.collecting import Receiver


@pytest.fixture
def receiver(tmp_path):
    with Receiver(tmp_path / "shop.received") as running:
        yield running
