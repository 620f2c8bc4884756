"""The auditor's verdicts on sleeps of public test suites, compared with labels.

The labels are model-labelled. The suites are downloaded in the wheels of their packages, at fixed
versions, and not stored here.
"""

from __future__ import annotations

import csv
from pathlib import Path
from typing import TYPE_CHECKING
from zipfile import ZipFile

import pytest

from foundation_lab.sleep_audit import Purpose
from tests import downloads
from tests.sleep_audit.suites import audit_text

if TYPE_CHECKING:
    from foundation_lab.sleep_audit import Finding

pytestmark = pytest.mark.download

with (Path(__file__).parent / "data" / "sleep_labels.csv").open(encoding="utf-8") as file:
    LABELS = list(csv.DictReader(file))

PACKAGES = sorted({f"{label['package']}=={label['version']}" for label in LABELS})


@pytest.fixture(scope="module")
def found(tmp_path_factory: pytest.TempPathFactory) -> list[Finding]:
    """Return the finding at each label, in order."""
    wheels = fetch(PACKAGES, tmp_path_factory.mktemp("wheels"))
    return [finding(wheels, label) for label in LABELS]


def finding(wheels: dict[str, ZipFile], label: dict[str, str]) -> Finding:
    name = label["package"].replace(".", "_")
    source = wheels[name].read(label["file"]).decode()
    (one,) = (
        each
        for each in audit_text(source, Path(label["file"]).name).findings
        if each.line == int(label["line"]) and each.kind not in {"wrapper", "fixture"}
    )
    return one


def fetch(packages: list[str], folder: Path) -> dict[str, ZipFile]:
    """Download wheels and return them by name; skip the tests if that fails."""
    downloads.pip("download", *packages, "--no-deps", "--only-binary", ":all:", "--dest", folder)
    return {path.name.partition("-")[0]: ZipFile(path) for path in folder.glob("*.whl")}


def test_auditor_agrees_with_most_labels(found: list[Finding]) -> None:
    wrong = [
        f"{label['package']} {label['file']}:{label['line']}: {label['label']}, {each.purpose}"
        for label, each in zip(LABELS, found, strict=True)
        if each.purpose != label["label"]
    ]
    assert len(wrong) <= 0.25 * len(LABELS), "\n".join(wrong)


def test_each_verdict_has_evidence_and_confidence(found: list[Finding]) -> None:
    for each in found:
        assert each.evidence
        assert 0 <= each.confidence <= 1
        assert (each.confidence == 0) == (each.purpose == Purpose.UNKNOWN)


def test_failed_download_skips_with_command_and_reason(tmp_path: Path) -> None:
    with pytest.raises(pytest.skip.Exception, match=r"pip download zict==0\.0\.0\.1 .*\n.*zict"):
        fetch(["zict==0.0.0.1"], tmp_path)
