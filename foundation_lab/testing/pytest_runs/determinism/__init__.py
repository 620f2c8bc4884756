"""Implements ``--lab-check-determinism`` and ``--lab-flaky``.

Start with `checks`, which reruns a test both in this process and in another (`subprocess_run`).
`comparison` then looks for differences between the runs.
"""
