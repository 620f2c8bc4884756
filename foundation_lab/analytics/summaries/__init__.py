"""The tables of a run: its requests, its incidents, and the figures of each component.

Start with `catalogue`, which has each table by name. `frames` turns them into dataframes. Each of
the other modules computes the rows of some tables, as structs that
`analytics.results.description` shows.

- `periods`, `routes`, `timings`: work by period, by route and by service.
- `failures`, `origins`: errors by the service that reported them, and by where they began.
- `incidents`: the availability of services, faults and alerts.
- `services`: a struct for each kind of service, whose figures `fields` computes.
- `usage`, `simpy_models`: resources and processes. `waiting` describes their bottleneck.
- `protocols`, `agents`, `tokens`: sessions, messages and calls to language models.
- `imports`: how the tables of an import differ.
- `aggregates`: what remains of all this if a run kept no events.
"""
