"""What the commands print: `terminal` writes text and tables, the others tables of results."""
