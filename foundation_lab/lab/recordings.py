"""The recording that a verb is given."""

from foundation_lab.recording.inputs.opening import opened
from foundation_lab.recording.recording import Recording


def loaded(given: object) -> Recording:
    """Return a recording, or the one in a folder."""
    recording = opened(given)
    if not isinstance(recording, Recording):
        raise not_a_recording(type(recording).__name__)
    return recording


def not_a_recording(kind: str) -> TypeError:
    """Return the error for an argument of another kind."""
    message = f"Expected a recording or its folder, got {kind}"
    return TypeError(f"{message}. Use lab.run to create a recording.")
