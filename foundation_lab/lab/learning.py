"""Learn a scenario from traces."""

from __future__ import annotations

from pathlib import Path

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.learning.model import MAX_REQUESTS, Form, Model
from foundation_lab.recording.recording import Recording


@explains_keywords
def learn(
    recording: Recording | str | Path,
    *,
    form: Form = "exact",
    sample_rate: float | None = None,
    max_requests: int = MAX_REQUESTS,
    users: int | None = None,
) -> Model:
    """Learn a scenario from traces. `run` takes the result, and its `save` writes the file.

    Args:
        recording: A recording of a run or of imported telemetry, its folder, or a file of traces.
        form: ``exact`` repeats the recorded requests; ``readable`` describes them with chances and
            quantiles that can be edited.
        sample_rate: The share of the traces that were kept: 0.1 for one in ten. By default the
            rate that the spans state, or else 1.
        max_requests: Of more requests, counted in all services, steps and limits are learned from
            a sample of about this size. Each request in it needs about 2 KB of memory.
        users: The number of users, if the traces are those of a load test in which each user waits
            for a response before sending the next request. ``what_if.load`` then multiplies it.

    Raises:
        InvalidRecording: The recording has no calls, or more at once than `users` can send.
        InvalidFile: The file holds no telemetry.
        ValueError: `form`, `sample_rate`, `max_requests` or `users` is invalid.

    Examples:
        >>> from foundation_lab import lab
        >>> model = lab.learn(lab.run("first_run", until=1))
        >>> lab.run(model).facts.status
        'complete'
    """
    return Model(recording, form, sample_rate, max_requests, users)
