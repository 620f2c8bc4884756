"""Repeats of a run without its faults: `twins` makes them, and `measuring` has `lab.impact`."""
