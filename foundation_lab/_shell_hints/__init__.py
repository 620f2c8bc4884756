"""Private: shell commands for error messages.

`shell` quotes them, `installation` builds pip commands, and `model_files` names a file's model.
"""
