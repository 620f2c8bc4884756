"""`lab.compare`, which compares two sets of requests and finds the ones affected.

Start with `comparison`. The search by request attributes uses:

- `populations`: combines both sets into one dataframe.
- `cells`: aggregates the requests by label and time block.
- `search`, `significance`: find the slices that changed, and test them.
- `verdict`: describes the result in words.

Comparisons of simulations use:

- `replicates`: measures each stream per seed, or per section of a run.
- `effects`: tests each metric for a change.
- `skip_rule`: the threshold and the wording for skipped work.
- `skipped_steps`: tells journeys that leave out a step from those that became faster.
- `changed_metrics`, `ranking`: select the changes to display, and the one for the headline.
- `findings`: converts them to `Change` records.
- `single_runs`: for two single runs, adds the incidents that `analytics.replays` detects.
- `objectives`: the verdicts on both sides, and those that changed.
- `wording`: the headline, table and caveats.
"""
