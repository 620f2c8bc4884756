"""Executes runs in this process, in worker processes, or on an executor that the user supplies.

Start with `pool`.

- `model_transfer`: sends the model to a worker and checks that it runs the caller's code.
- `copies`: gives each run its own copy of the arguments.
- `pickler`, `structs`: pickle whatever the worker cannot import.
- `worker`: the entry point on the worker.
- `process`, `import_path`: start a local worker process with the caller's import path.
- `elsewhere`: repeats a run on a worker, with the hash seed that it had.
- `idle_workers`: keeps workers alive for the next experiment on the same model.
- `kept_runs`: keeps the runs of sweeps in temporary files for their analyses.
- `worker_warnings`: passes warnings from workers back to the caller.
- `seeding`: seeds the random generators that a model function uses.
"""
