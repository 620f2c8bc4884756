"""A short run of the shipped model in which services and agents work together."""

from functools import cache

from foundation_lab import lab

SHORT = {"faults_from": 30, "fault_length": 20}
"""Payments fail from 30 s to 50 s, and the courier cy is down from 70 s to 100 s."""
END = 130


@cache
def food_delivery(seed=1, **parameters):
    """Return the recording of ``scenarios/food_delivery.py``; tests share it."""
    return lab.run("food_delivery", until=END, seed=seed, overrides=SHORT | parameters)
