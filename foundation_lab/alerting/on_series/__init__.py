"""Alert rules over series, evaluated at ticks as in Prometheus.

Start with `rules`, then `evaluator`. `plan` orders the rules, `alerts` tracks their states, and
`notes` explains rules that cannot work as intended. `missing_history` and `estimates` keep the
missing past of imported data from raising alerts.
"""
