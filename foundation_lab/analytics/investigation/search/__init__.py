"""The search for incidents, in three steps.

`windows` turns every source into series over windows of time; `signals` says what these measure.
`episodes` finds the rises in one series. `incidents` joins the episodes of all series, separates
incidents from harmless changes, and ranks them. Start with `signals`.

`anomalies` adds the periods of `analytics.anomalies`, and `detection_limit` says what a search
could have found. `spikes` puts brief slowdowns behind the main incident.
"""
