"""Follows the application under test, which need not run on the clock of the watched simulation.

Start with `application`, which decides on which clock an expectation waits. It asks `real_threads`
what each real thread does. `crashes` collects the exceptions of background work.
"""
