"""The drain phase, which continues a simulation after its run to see how its open work ends.

- `conclusion`: decides whether to drain a run, and adds the findings to its result. Start here.
- `phases`: runs the simulation on, first with its load and then without.
- `load`: stops the workloads, and tells which outcomes may be owed to that.
- `observer`: watches the events, and passes the ends of work to `recording.work.follower`.
- `journeys`: does the same for the parts that journeys gain.
- `workers`: tells which processes and tasks serve the work of the run.
- `hangs`: tells work that hangs from work that the end of the model has cut off.
- `engines`: the view of a `Simulation`, or of a plain SimPy environment, that all these need.
- `watchdog`: ends the drain phase if the model spins at one instant.
"""
