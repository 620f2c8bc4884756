"""An analysis works while another thread is importing a library that it can do without."""

import sys
from types import ModuleType

from foundation_lab import lab


def test_half_imported_pandas_does_not_break_an_analysis(monkeypatch):
    run = lab.run("first_run", until=5)
    expected = lab.percentiles(run).frame.rows()
    monkeypatch.setitem(sys.modules, "pandas", ModuleType("pandas"))
    assert lab.percentiles(run).frame.rows() == expected
