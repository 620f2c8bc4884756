"""What 0.10.0 stored with faults from outside: recording format 4, and saved sweep results 2."""

import tarfile

from foundation_lab import lab

with tarfile.open("stored.tar.xz") as archive:
    archive.extractall(filter="data")

paused = lab.load("paused")
paused.verify()
assert paused.requests["duration"].to_list()[9:14] == [1, 3.5, 2.5, 1.5, 1]
assert paused.requests["outcome"].unique().to_list() == ["ok"]
assert lab.reproduce(paused, model="model.py:ferry").identical

sweep = lab.load("sweep", model="model.py:ferry")
assert sweep.frame["booths", "success"].rows() == [(1, 1), (2, 1)]
assert lab.percentiles(sweep, q=[1]).frame["p100"].to_list() == [3.5, 3.5]
