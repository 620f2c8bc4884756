"""Where runs are made: in this process, in worker processes, or in an executor of the user.

Start reading at `pool.py`. A `shipment` takes the model to a `worker`, and makes sure that the
worker runs the code that the caller has; `structs` sends the classes of events and faults with it.
`timing` decides whether workers pay, and until then each run is a `trial` in this process.
`seeding` makes the run of a function depend on its seed.
"""
