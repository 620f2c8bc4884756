"""The search for incidents in a recording.

Start with `signals`, which defines what each series measures. The search has three steps:

1. `windows` converts every data source to series over time windows.
2. `episodes` finds the periods in which a series is elevated.
3. `incidents` merges the episodes of all series, sets harmless changes aside, and ranks the rest.

In addition, `anomalies` contributes the unusual periods of each service, `spikes` ranks
brief slowdowns below the main incident, and `detection_limit` reports what the search could have
detected.
"""
