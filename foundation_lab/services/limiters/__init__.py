"""Services that limit concurrent calls: bulkhead, adaptive limiter, load shedder.

Start with `bulkhead`.
"""
