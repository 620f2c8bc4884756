"""Repeats of a run without its faults.

`counterfactuals` makes them, and `measuring` has `lab.impact`.
"""
