"""What the search knows about each kind of object.

Start with `model`, which works for any specification. The built-in ones have a module each. They
give the same verdicts, but know which operations of unknown outcome can explain a result, so that
thousands of timeouts cost little.
"""
