"""Forecasts of learned models, and how far to trust them.

Start with `ranges`: each run is repeated with faster and with slower work. `reliability` derives
the busiest resource, collapses and cautions of a setting, using what the `basis` of the model says.
`validation` compares a forecast with what happened.
"""
