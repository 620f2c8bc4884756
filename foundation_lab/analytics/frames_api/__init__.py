"""The older dataframe analyses: supported, not extended.

Each takes a polars or pandas dataframe and returns one of the same kind. Keep them correct, but add
new analyses to `analytics.analyses`. No other folder of `analytics` imports this one.
`experiments.across_seeds` applies these functions to sweeps. Start with `samples/percentiles`.

- `samples`: percentiles, and comparisons of two samples.
- `series`: histograms, moving averages, baselines and anomaly scores.
- `detection`: anomalies, change points and trends.
- `relations`: correlations.
"""
