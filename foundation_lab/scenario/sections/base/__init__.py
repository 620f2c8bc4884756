"""The base class and value types from which scenario sections are built.

Start with `section`. `derived` generates a section from the signature of a class.
"""
