"""When something was unusual or changed: `anomalies`, `change_points` and `trends`.

These modules choose the streams or series to search, and put the findings into words. The searches
themselves are in `series`. Start with `anomalies`.
"""
