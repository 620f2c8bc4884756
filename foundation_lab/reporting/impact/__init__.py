"""The words for what the faults of a run did. Start reading at `sentences`.

`faults` names the faults, `account` collects what a report knows of them, and `result` is what
`lab.impact` returns, with an `effect` for each fault. The figures come from `analytics.replays`.
"""

from foundation_lab._interface.former_modules import modules_on_first_use

__getattr__ = modules_on_first_use(__name__)
