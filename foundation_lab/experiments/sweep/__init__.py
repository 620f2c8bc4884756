"""`lab.sweep`, which runs every setting with the same seeds, and its `Results`.

Start with `api`, then read `experiment` and `results`.

- `experiment`: loads each run from its folder, or executes it.
- `results`: turns the runs into tables with intervals, which `display` shows.
- `best`: finds the settings that could be the best.
- `cautions`: caveats, for example when unfinished work makes the metrics misleading.
- `reruns`, `surveys`: read or reproduce each run of the results, for an analysis.
- `transients`: finds the warm-up that the runs share.
- `saved`: stores results in a folder.
- `earlier_outcomes`: gives the runs that earlier versions stored today's definitions.
"""
