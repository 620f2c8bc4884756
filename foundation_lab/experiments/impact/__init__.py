"""Presents the effects of the faults in a run.

Start with `table`, which lays out the fault table computed by `fault_effects.fault_table`.

- `wording`: its headline, labels and notes.
- `ranking`: chooses the row and the metric of the headline.
- `culprits`: finds which of several faults harmed each stream.
- `report_data`: the fault data that a report needs.
- `result`, `effect`: the result of `lab.impact`, and its entry for each fault.
"""
