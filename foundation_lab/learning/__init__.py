"""Add-on: learns a scenario from traces; `foundation_lab.lab.learn` returns it as a `Model`.

Start with `model`, then read `system`. The pipeline has six steps:

1. `load` removes distortions from the load and infers the arrival rates or users behind it. For a
   long recording, `periods` picks a sample for the later steps, while `traffic` keeps the full
   load.
2. `limits` detects workers, pools, locks, cores and slots, which separates waiting from work.
3. `policies` detects retries and timeouts, and `plans` infers the order of each request's calls.
4. `exact` stores the plans, and `readable` merges them into steps with probabilities and quantiles.
5. `scenario_text` writes the file, and `edits` preserves the user's edits to an earlier version.
6. `assessment` compares a run with the traces, and `cautions` reports what the traces did not show.

Step 1 operates on columns, and the later steps on one object per sampled request. Times are integer
nanoseconds until they are written to a scenario. No step mutates the requests that it receives; see
`copies`.

Thresholds are conventions unless their docstring cites a source, a calculation or a measurement.
"Real recordings" refers to nine sets of traces from real servers. On these, each of the 26
thresholds that detect workers, pools, locks, cores and policies was halved and doubled. Only four
affected the result, and their docstrings describe how. The thresholds for sampled traces and for
the readable form were not varied.
"""

from foundation_lab.learning.model import Model

__all__ = ["Model"]

__dir__ = __all__.copy  # completion offers only these
