"""What a recording lacks, and how results say so.

Start with `cautions`, for a recording that covers less than it seems to.

- `lost_data`: events and values that could not be stored.
- `unknown_outcomes`: work of which nobody knows whether it failed.
- `absent_events`: the frame of an event that never occurred.
- `advisories`: the advice that results display beside their cautions.
"""
