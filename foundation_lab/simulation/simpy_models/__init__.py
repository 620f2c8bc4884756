"""Recording of SimPy models that were not written for this package.

The model keeps its own environment and nothing is scheduled, so it behaves as without recording.
Start with `block`, which notices new resources and processes. `run` holds the recording of one
environment, with the help of `simulation.watching`. `assigned_items` follows the lists that a model
gives to its stores, `stores` their items, and `lineage` the work that processes hand to each other.
`relations` notes what journeys need. `script` runs a model that is a file.
"""
