"""`lab.compare`, which compares runs, settings or sets of requests, and finds the work affected.

Start with `comparison`, or with `seeds` for sweeps. `steps` says what is compared with what,
and `criteria` what counts. Comparisons of simulations use:

- `replicates`: measures each stream over all its work, and per seed or per section of a run.
- `effects`: tests each metric for a change.
- `findings`: converts the effects to `Change` records.
- `changed_metrics`, `ranking`: select the changes to display, and the one for the headline.
- `skipped_steps`, `skip_rule`: tell journeys that leave out a step from those that became faster.
- `objectives`, `violations`: the verdicts on both sides, and those that changed.
- `wording`, `panels`: the headline, table and caveats, and the data of the plot.
- `context`, `figures`, `charts`: what was compared, the key figures, and the lines that show them.
- `plot`: draws the panels.
- `display`: arranges all these for a notebook and for a report.

Single runs also have:

- `common_period`: the part of both runs that is compared.
- `single_runs`, `stream_table`: add the incidents that `analytics.fault_effects` detects.

The search by request attributes starts in `slices`, and uses:

- `populations`: combines both sets into one dataframe.
- `cells`: aggregates the requests by label and time block.
- `search`, `significance`: find the slices that changed, and test them.
- `verdict`: its headline, figures and table.
"""
