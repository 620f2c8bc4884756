"""The entities of a SimPy model: its processes, the items of its queues, and their journeys.

Start with `journeys`, which joins the rows of `processes` and of `items` into each entity's time in
the system; `steps` says where that time went. `work.visits` gives the uses of resources across
preemptions.

They build on the arrays of `tables`, and on five decisions: `replies` finds the items that their
putters awaited, `waits` what each process waited for, `roles` tells entities from sources and
workers, `handling` finds when a worker is done with an item, and `links` which part continues
which. `arrays` has the searches that they share, and `frames` the columns of their rows.
"""
