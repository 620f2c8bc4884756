"""Models that can be run again: a `scenario` or a `function`. Start reading at `source.py`.

`files` imports the function at ``model.py:shop``, and `stored` joins it with a saved run.
"""
