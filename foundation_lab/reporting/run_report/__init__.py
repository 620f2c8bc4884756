"""The report on one run, in any file format, in a notebook cell and in the terminal.

Start with `sections`, which lists what each of these shows. The other modules return the blocks.

- `request`: what was asked for, which each of them is given.
- `verdicts`: the opening, the findings, and the tables of faults and objectives.
- `analyses`: the overview, the explanation of a violation, and the results of the other analyses.
- `tables`, `figures`: the tables of components, and the interactive views and charts.
- `source`: where the run came from, and how to reproduce it.
- `cell`: limits the time that a notebook waits for a run.
"""
