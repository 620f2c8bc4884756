"""The sessions of agents in a recording: votes, auctions, elections and others.

Start with `table`, which reads what the protocols have stated. `guessed_in_old_recordings` finds
the sessions in recordings from before the protocols without a coordinator stated them. `words` has
what reports call sessions and their failures.
"""
