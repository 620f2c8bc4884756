"""`lab.histogram`, which shows the shape of each stream's latency distribution.

Start with `analysis`. `wording` writes the headline and the cautions.
"""
