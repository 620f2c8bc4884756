"""Decides whether a model function may run without being asked, and hides the traces if it does.

Start with `permission`, which has the rule. It guards against accidents, and is no security
boundary.

- `reach`: finds all code and data that a model can get at.
- `code_names`: the variables, attributes and imports that the bytecode of a function names.
- `pure`: the parts of Python and of libraries that are known to have no outside effect.
- `snapshot`: copies data, and puts it back.
- `copies`: stands in for the counters and caches that cannot be put back.
- `other_threads`: finds data that putting back would take from another thread.
- `quiet`: discards what one thread prints and logs.
"""
