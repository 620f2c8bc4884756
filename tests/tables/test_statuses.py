"""Which unknown statuses tell of a failure."""

import pytest

from foundation_lab.tables.roles.statuses import suggests_failure


@pytest.mark.parametrize(
    "status",
    [
        *("0", "000", "-1", "ECONNRESET", "ECONNREFUSED", "ETIMEDOUT", "OOMKilled", "oomkilled"),
        *("ReadTimeout", "TimeoutExpired", "read timed out", "HTTPError", "errored", "IOException"),
        *("failed_to_connect", "tls failure", "auth-fail", "Connection reset", "reset by peer"),
        *("client_abort", "user canceled", "CrashLoopBackOff", "crashed", "access denied"),
        *("connection refused", "rejected_by_policy"),
    ],
)
def test_failure_is_recognised_in_any_spelling(status):
    assert suggests_failure(status)


@pytest.mark.parametrize(
    "status",
    [
        *("running", "reconnecting", "preconnect", "failover_started", "preset_loaded", "100"),
        *("awaiting_password_reset", "upskilling", "cancellable", "cancelling"),
    ],
)
def test_progress_is_no_failure_even_if_it_contains_such_a_word(status):
    assert not suggests_failure(status)
