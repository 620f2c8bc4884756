"""Ordinary programs, which no rule may take for broken."""
