"""`lab.impact`, which measures the effect of each fault by rerunning a model without it.

Start with `api`. The comparison of two runs is in `analytics.fault_effects`.

- `counterfactuals`: the reruns.
- `culprits`, `violations`: which faults harmed each stream, and which broke an invariant.
- `result`: the result, with its entry for each fault.
- `table`, `figures`, `wording`: its table, its key figures and its sentences.
- `ranking`: the row that the headline is about.
- `chart`: its plot.
"""
