"""`lab.learn`, which builds a simulation model from traces."""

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
    """Build a simulation model of a system from its traces.

    Args:
        recording: A simulated or imported recording, its directory, or a trace file.
        form: ``exact`` (the default) replays the recorded requests. ``readable`` describes them
            with probabilities and quantiles that you can edit.
        sample_rate: Fraction of traces that were kept, such as 0.1 for one in ten. Defaults to the
            rate that the spans declare, or 1.
        max_requests: Above this number of requests, summed over all services, steps and limits are
            learned from a sample of about this size. Each request needs about 2 KB of memory.
        users: Number of users, if the traces come from a closed-loop load test in which each user
            waits for a response before sending again. ``what_if.load`` then scales this number.

    Returns:
        A `Model` to pass to `run` or `sweep`. Its `save` method writes it as a scenario file.

    Raises:
        InvalidRecording: If the recording has no calls, does not say which ones failed, or has more
            concurrent ones than `users` could have sent. Also if a consumer's
            ``messaging.batch.message_count`` varies, as a model's batches never grow.
        InvalidFile: If the file contains no telemetry.
        ValueError: If `form`, `sample_rate`, `max_requests` or `users` is invalid.

    Examples:
        >>> from foundation_lab import lab
        >>> model = lab.learn(lab.run("first_run", until=1))
        >>> lab.run(model).facts.status
        'complete'
    """
    return Model(recording, form, sample_rate, max_requests, users)
