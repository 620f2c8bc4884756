"""A run in a few kilobytes: the figures that a sweep stores, and on which limits are judged.

Start with `outcome`, and then read `measuring`.

- `measuring`: turns a recording or aggregates into an outcome. It covers background jobs
  (`consumers`), service load (`load`), resources (`resources`) and timeouts (`ceilings`).
  `downstream`, `freezes` and `hidden_faults` add what the metrics leave out.
- `own_values`: adds what a model function or `measure` returned.
- `journeys`, `requested`: what is measured only if a metric names it.
- `metrics`: finds a metric by its name, and estimates it from several outcomes.
"""
