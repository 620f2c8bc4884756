"""Private: inspects the user's code.

- `own_code`: distinguishes the user's code from installed packages.
- `bytecode`: inspects functions whose source may be unavailable.
- `tracebacks`: hides this package's frames in IPython and pytest tracebacks.
"""
