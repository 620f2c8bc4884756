"""Imports that are larger than the memory."""
