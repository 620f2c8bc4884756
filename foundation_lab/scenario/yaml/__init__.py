"""YAML documents that track source positions for error messages.

Start with `document`. `validation_errors` converts pydantic errors to the messages defined in
`diagnostics`.
"""
