"""Service-level objectives (SLOs) as a run stores them. `summary.slos` measures them."""
