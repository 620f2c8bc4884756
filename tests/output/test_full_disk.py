"""An export on a full disk names the disk and its target."""

from pathlib import Path

import pytest

from foundation_lab import lab
from foundation_lab.output.scratch import DiskFull, disk_named
from foundation_lab.reporting.export import _WRITERS
from tests.platforms import only_on_linux

FILES = {
    "parquet": "events.parquet",
    "csv": "events.csv",
    "json": "events.ndjson",
    "xlsx": "summary.xlsx",
}


@only_on_linux("/dev/full, a device that is always full")
@pytest.mark.parametrize("form", FILES)
def test_error_of_each_writer_names_the_disk(tmp_path: Path, form: str) -> None:
    (tmp_path / FILES[form]).symlink_to("/dev/full")
    recording = lab.run("first_run", until=1)
    with pytest.raises(DiskFull, match=r"the disk containing .* is full"), disk_named(tmp_path):
        _WRITERS[form](recording, tmp_path)
