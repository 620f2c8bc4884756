"""No release drops out of the tests of stored data unnoticed."""

import re

import pytest

from tests.released.releases import HERE, RELEASES, parts, releases_in

STAGES_OF_THE_FIRST = {"78e21d7", "2c83bff", "e232a0c"}


def test_each_version_of_the_changelog_has_stored_data():
    changelog = (HERE.parents[1] / "CHANGELOG.md").read_text(encoding="utf-8")
    *versions, first = re.findall(r"(?m)^## \[?(\d+\.\d+\.\d+)", changelog)
    assert first == "0.1.0"
    assert {release.name for release in RELEASES} == {*versions, *STAGES_OF_THE_FIRST}


def test_each_archive_of_stored_data_has_a_program_that_opens_it():
    archives = {path.parent for path in parts("stored.tar.xz")}
    assert archives == {path.parents[1] for path in parts("programs/stored.py")}


def test_finding_nothing_is_an_error(tmp_path):
    with pytest.raises(FileNotFoundError):
        releases_in(tmp_path)
    with pytest.raises(FileNotFoundError):
        parts("notebooks/*.ipynb")
