"""Shell commands for error messages: `shell` quotes them and `installation` builds pip commands."""
