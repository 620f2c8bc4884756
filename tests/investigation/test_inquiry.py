"""Which names stand only for the senders of requests."""

import pytest

from foundation_lab.investigation.inquiry import Inquiry
from tests.formats.span_writers import Spans


@pytest.mark.parametrize(("kind", "clients"), [("server", {"shop"}), ("client", set())])
def test_the_outermost_service_is_no_client_if_all_calls_have_that_kind(kind, clients, tmp_path):
    spans = Spans()
    spans.add("db", "SELECT", kind, (1, 2), spans.add("shop", "GET /", "client", (0, 3)))
    assert Inquiry(spans.read(tmp_path)).clients == clients
