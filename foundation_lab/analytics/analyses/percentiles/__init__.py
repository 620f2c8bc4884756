"""`lab.percentiles`, which reports each stream's count, error rate, throughput and latency.

Start with `analysis`. `wording` writes the headline.
"""
