"""What a report says about a run in sentences. Start with `opening`."""
