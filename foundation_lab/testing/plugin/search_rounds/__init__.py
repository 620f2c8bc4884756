"""How a search repeats a test. Start with `rounds`."""
