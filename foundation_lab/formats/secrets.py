"""The removal of secrets, as readers use it; see `recording.texts.secrets`."""

from foundation_lab.recording.texts.secrets import column_without_secrets, without_secrets

__all__ = ["column_without_secrets", "without_secrets"]
