"""Applies objectives to a recording, and shows their verdicts and error budgets."""
