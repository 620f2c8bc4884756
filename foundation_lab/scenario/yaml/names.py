"""Valid names in a scenario file, and the keys that once had another name."""

NAME = r"^[A-Za-z0-9][A-Za-z0-9_.-]*$"
STREAM = rf"^{NAME.strip('^$')}( \([a-z ]+\))?$"
TARGET = f"^{NAME.strip('^$')}( *<?-> *{NAME.strip('^$')})?$"
"""Pattern of a service, an agent, or a link: ``a -> b``, or ``a <-> b`` for both directions."""
TITLE = r"^[^\x00-\x1f\x7f-\x9f\u2028-\u202e]+$"
"""Pattern of one line of text without control characters."""

RENAMED_KEYS = {
    "backend": ("line", "discipline"),
    "load_shedder": ("line", "discipline"),
    "timeout": ("abandon", "unfinished_work"),
}
"""The older and the current name of a key, by `Service.kind`. Stored scenarios may have either."""
