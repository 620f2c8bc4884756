"""Seeded random numbers.

Start with `streams`, which has one stream for each name. `request_draws` ties them to requests.
"""
