"""Stored runs, and the checks that decide whether they are still valid.

Start reading at `store.py`. A stored run is used only if three things are unchanged: the
`installation`, the `fingerprint` of the model with all that its code `references`, and the `inputs`
that the run read. The fingerprint includes the results in the user's `caches`. `parts` divides it,
so that a replay can name what has been edited.
"""
