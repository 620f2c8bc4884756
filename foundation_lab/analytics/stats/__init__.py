"""Statistical methods that several analyses share. They know nothing of streams or recordings.

Start with `autocorrelation`, on which most of the tests and intervals depend.

- `quantiles`, `intervals`: quantiles, and confidence intervals for autocorrelated values.
- `pearson`, `ranks`, `permutations`: correlation coefficients and permutation tests.
- `mann_kendall`: tests whether a series keeps rising or falling.
- `segmentation`: splits a series where its mean changes.
- `excursions`: finds the stretches in which a series is far above its baseline.
- `short_arrays`: medians and quantiles without the overhead of numpy.
- `floats`: guards against rounding and overflow.
"""
