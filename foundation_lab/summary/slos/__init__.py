"""Measures the metrics that objectives name, and shows their verdicts and error budgets."""
