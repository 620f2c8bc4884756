"""Keeps runs in different threads apart. Start with `turns`, which stops threads with `pausing`."""
