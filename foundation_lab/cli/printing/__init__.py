"""What the commands print: `terminal` writes text and tables; the others build tables of results."""
