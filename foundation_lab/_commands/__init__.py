"""Commands in error messages: `shell` quotes them, and `installation` builds those for pip."""
