"""Finds the call in which a failure began.

Start with `failures`. For a timeout, `timeouts` finds the call that it interrupted.
"""
