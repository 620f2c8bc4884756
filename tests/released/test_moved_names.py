"""Names that have moved are still found in the modules in which they were released."""

from importlib import import_module

import pytest


@pytest.mark.parametrize(
    ("module", "names"),
    [
        ("recording.recording", "opened opened_result saved_sweeps"),
        ("reporting.report", "MAX_EMBEDDED Section Sweep markup render"),
    ],
)
def test_only_released_names_are_found(module, names):
    former = import_module(f"foundation_lab.{module}")
    assert [name for name in [*names.split(), "absent"] if not hasattr(former, name)] == ["absent"]
