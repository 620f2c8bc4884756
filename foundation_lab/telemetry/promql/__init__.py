"""The syntax tree of PromQL, from which metrics and alert rules are built.

Start with `expression`. The parser and the evaluator are in `alerting.promql`.
"""
