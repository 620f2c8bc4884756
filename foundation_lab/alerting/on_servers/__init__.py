"""Backtests on a running Prometheus, or a server with its API.

Start with `backtest`. `pushdown` gives the server all parts of the rules that it can evaluate, and
`results` fetches them at the ticks that `schedules` finds. `for`, the rules' own recorded series
and routes stay with the evaluator of `on_series`. `notes` says what the result rests on.
"""
