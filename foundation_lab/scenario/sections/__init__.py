"""The sections of a scenario file, with one module or folder for each.

Start with `workloads`. `base` has the base class and the value types that they are built from.
"""
