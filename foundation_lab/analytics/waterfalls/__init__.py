"""Single requests, journeys and sessions, as waterfalls and sequence diagrams.

Start with `waterfall`. One of these modules finds the `legs` of a trace:

- `requests`: the calls of a request, with its critical path and where its time went.
- `simulated`: a journey through services, agents and SimPy entities, as `lab.breakdown` sees it.
- `queued`: what became of the queue messages in a simulation.
- `traced`: a journey through the spans of an application, or through imported traces.

`rows` folds the legs and divides their time, and `wording` adds the texts.
`sequence_rows` derives a sequence diagram, and `recording.inputs.ids` completes a shortened id.
"""
