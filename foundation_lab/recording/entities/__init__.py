"""Reconstructs the entities of a SimPy model: its processes, queue items and their journeys.

Start with `journeys`, which combines the rows from `processes` and `items` into each entity's time
in the system. `steps` breaks that time down. For resource usage across preemptions, see
`recording.work.visits`.

The input is the set of arrays in `tables`, from which five modules infer the model's structure:

- `replies`: which items a producer waited on for a reply.
- `waits`: what each process waited for.
- `roles`: which processes are entities, and which are sources or workers.
- `handling`: when a worker finished with an item.
- `links`: which process or item continues the journey of another.

The inference is frozen. Where it fails, the user declares the entity with a span or an event; see
`recording.work.declared`.

`arrays` contains their shared search routines, and `frames` their shared columns.
"""
