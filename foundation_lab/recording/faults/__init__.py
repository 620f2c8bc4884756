"""The faults that were injected in a run: their `names`, and the `periods` in which they acted."""
