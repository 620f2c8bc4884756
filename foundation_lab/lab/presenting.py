"""The name under which `lab` offers reports."""

from foundation_lab.reporting import write_report

__all__ = ["report"]

report = write_report
