"""Learns a scenario from traces; `foundation_lab.lab.learn` returns a `Model`.

Start with `model`, then read `system`. Requests pass through these steps:

1. `load` removes what distorts the load, and finds the rates or the users behind it. Of a long
   recording, `periods` takes a sample for the next steps, and `traffic` keeps the whole load.
2. `limits` finds workers, pools, locks, cores and slots, and so separates waiting from work.
3. `policies` finds retries and time limits, and `plans` the order of each request's calls.
4. `exact` stores the plans; `readable` merges them into steps with chances and quantiles.
5. `scenario_text` writes the file, and `edits` keeps what the user entered in an earlier one.
6. `assessment` compares a run with the traces, and `cautions` says what they did not show.

Step 1 works on columns, and the others on an object for each request of the sample.
Times are whole nanoseconds until they are written to a scenario. No step changes the requests that
it is given; see `copies`.

A threshold is a convention unless its docstring gives a source, a calculation or a measurement.
"Real recordings" are nine sets of traces from real servers. On them, each of the 26 thresholds that
detect workers, pools, locks, cores and policies was halved and doubled. Only four of them changed
what was found, and their docstrings say how. Those for sampled traces and for the readable form
were not varied.
"""

from foundation_lab.learning.model import Model

__all__ = ["Model"]

__dir__ = __all__.copy  # completion offers only these
