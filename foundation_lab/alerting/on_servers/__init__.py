"""Add-on: backtests against a running Prometheus or a server with a compatible API.

Start with `backtest`. The server evaluates as much of each rule as it can, while `for` clauses,
series recorded by the rules themselves, and routes are left to the `alerting.on_series` evaluator.

- `pushdown`: splits rules into a server part and a local part.
- `schedules`: finds the ticks at which the server evaluates rules.
- `results`: fetches the server's results at those ticks.
- `notes`: describes the data that the backtest is based on.
"""
