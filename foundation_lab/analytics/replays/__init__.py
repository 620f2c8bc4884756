"""The comparison of two runs of a model, on which `what_changed`, `impact` and reports rest.

`ledger` lists all work of a run. Start reading at `comparison`, which holds two ledgers against
each other, with the `noise` of the calmer one. `episodes` asks that comparison what faults did, and
`recovery` asks it when their effect ended. Nothing here runs a model.
"""
