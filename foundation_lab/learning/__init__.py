"""Learns a scenario from traces; `foundation_lab.lab.learn` returns a `Model`."""

from foundation_lab.learning.model import Model

__all__ = ["Model"]
