"""Relations between series and between events.

Start with `correlation`, which compares one pair. `correlation_matrix` compares many: all pairs of
the `compared_series`, or those of `what_users_see`; `findings` puts the result into words. `joins`
pairs related events.
"""
