"""What each fault of a run did. Start reading at `measuring`.

The run is compared with its *twin*, a counterfactual run with the same model and seed, but without
that fault. `twins` makes the twin, `excess` finds by how much and for how long the run was worse,
and `sentences` puts that into words. If a run cannot be repeated, `periods` compares the times
before, during and after the fault instead; `account` chooses between the two.
"""
