"""The clues that do not come from the ranking of calls: in `logs`, `metrics` and `requests`.

Start with `logs`. It and `metrics` give the clues of a period, and search for unusual periods.
`freezes` tells a service that stood still from one that waited for a callee.
"""
