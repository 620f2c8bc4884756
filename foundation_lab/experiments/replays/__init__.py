"""Reruns of a model without its faults.

`counterfactuals` performs the reruns, and `measuring` defines `lab.impact`. `other_seeds` reruns a
model with its faults but other seeds, and `progress` shows a bar for either kind.
"""
