"""A cache of finished runs, and the checks that decide whether they are still valid.

Start with `store`. A stored run is reused only if three things are unchanged:

- `installation`: the installed code.
- `fingerprint`: the model, everything that its code refers to (`references`), and the results in
  the user's function caches (`caches`).
- `inputs`: the files and environment variables that the run read.

`parts` hashes each part of a model separately, so that a replay can report what was edited.
"""
