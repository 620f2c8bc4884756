"""What was observed of the processes of a SimPy model.

Nothing here says what an entity is, or whether it failed: a cache hit and a customer who balks
produce the same events. Only the model can declare that; see `recording.work.declared`.

- `processes`: a row for each process, with its lifetime.
- `counts`: the exceptions and timer wins of each process function.
- `steps`: breaks down a lifetime, following the processes that it awaits.
- `waits`: for how long each request and sub-process blocked its process.
- `tables`: the processes and requests as arrays, which the others read.
- `arrays`: their shared search routines.
"""
