"""The readable form of a model: steps with chances, alternatives and quantiles.

Start with `steps`. It merges the plans that `alignment` has arranged in a table. `durations` and
`correlation` describe the times of the steps. Beforehand, `call_sites` separates statements that
have one name but different times.
"""
