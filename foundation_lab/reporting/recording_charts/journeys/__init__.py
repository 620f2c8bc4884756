"""The waterfall of a journey: a request with all the work that it caused, and the waits in between.

Start with `chart`. It draws the `legs` that one of these modules finds:

- `simulated`: services, agents and SimPy entities, as `lab.breakdown` sees them.
- `queued`: what became of the queue messages in a simulation.
- `traced`: the spans of an application, and imported traces.
"""
