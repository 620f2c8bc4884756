"""Commands that messages tell the user to run: `shell` quotes them, `installation` makes some."""
