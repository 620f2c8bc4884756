"""Every name, argument, option and event field of a release still exists."""

import gzip
import json
import re
from pathlib import Path

import pytest

from tests.released.interface import Facts, described, lost, refused
from tests.released.releases import RELEASES


@pytest.fixture(scope="module")
def today() -> Facts:
    return described()


def test_each_version_of_the_changelog_has_its_snapshot() -> None:
    here = Path(__file__).parent
    changelog = (here.parents[1] / "CHANGELOG.md").read_text(encoding="utf-8")
    *versions, first = re.findall(r"(?m)^## \[?(\d+\.\d+\.\d+)", changelog)
    assert first == "0.1.0"  # its folders are named after commits
    for version in ("78e21d7", *versions):
        for part in ("interface.json.gz", "recordings.tar.xz", "programs"):
            assert (here / version / part).exists(), "tests/released/README.md says how to add it"


@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)
def test_released_interface_is_still_available(release: Path, today: Facts) -> None:
    released = json.loads(gzip.decompress((release / "interface.json.gz").read_bytes()))
    assert len(released["names"]) > 500
    gone = list(lost(released, today))
    assert not gone, "\n".join(gone)


@pytest.mark.parametrize(
    ("released", "now"),
    [
        ("(a, b)", "(a)"),
        ("(a, b)", "(b, a)"),
        ("(a, b)", "(a, c)"),
        ("(a, b=0)", "(a, b)"),
        ("(a, b=0)", "(a, *, b=0)"),
        ("(a)", "(a, b)"),
        ("(a)", "(a, /)"),
        ("(a, *, b=0)", "(a, *, c=0)"),
        ("(a, *more)", "(a, b=0)"),
        ("(a, **more)", "(a, b=0)"),
    ],
)
def test_incompatible_signature_is_detected(released: str, now: str) -> None:
    assert refused(released, now)


@pytest.mark.parametrize(
    ("released", "now"),
    [
        ("(a, b)", "(a, b, c=0)"),
        ("(a, b)", "(a, b=0, *, c=0)"),
        ("(a, /)", "(b)"),
        ("(a, *, b=0)", "(a, b=0)"),
        ("(a, *, old=0)", "(a, *, new=0, **old)"),
        ("(a, old=0)", "(a, new=0, **old)"),
    ],
)
def test_compatible_signature_is_accepted(released: str, now: str) -> None:
    assert refused(released, now) is None
