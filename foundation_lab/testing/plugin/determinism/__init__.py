"""``--lab-check-determinism`` and ``--lab-flaky``.

Start with `checks`, which repeats a test here and in a `subprocess_run`, and makes a `comparison`.
"""
