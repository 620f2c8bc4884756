"""The comparison of two runs of a model, on which `what_changed`, `impact` and reports rest.

`ledger` lists all work of a run. Start reading at `comparison`, which holds two ledgers against
each other, with the `noise` of the calmer one. `rule` decides which differences count. `episodes`
asks that rule what faults did, `recovery` asks it when their effect ended, and `shifts` asks it
what any change did. `backlog` decides whether work piles up. Nothing here runs a model.
"""
