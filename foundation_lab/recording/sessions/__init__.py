"""The sessions of agents in a recording: votes, auctions, elections and others.

Start with `table`. `protocols` finds the sessions of protocols that run without a coordinator.
"""
