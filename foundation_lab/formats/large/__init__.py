"""Imports that are larger than the memory. Start with `importing`.

`estimate` predicts the memory. `chunks` divides the files, and `staging` writes the rows of each
chunk to disk; the chunks of a file agree on its meaning through `foundation_lab.tables.agreement`.
`slices` turns the rows of one slice of time after the other into parts of a recording. `workers`
spreads chunks and slices over processes. `agent_traces` is a step between staging and slicing, for
traces of agents.

Only reading, sorting and linking the parts use several processes. For 26 billion spans, the single
process that remains would sort 8 bytes for each trace (20 GB) and write 1 TB with its digest, which
is estimated to take a day.
"""
