"""The order of the agents in their table."""

import pytest

from foundation_lab.reporting import summarise
from foundation_lab.reporting.agent_sections import tables
from foundation_lab.telemetry.events.coordination import MessageDropped, MessageSent
from tests.reporting.worlds import play


@pytest.mark.parametrize(("room", "order"), [(4, "abcd"), (3, "cdab")])
def test_agents_with_losses_come_first_if_the_page_cuts_the_table(room, order, monkeypatch):
    monkeypatch.setattr(tables, "MAX_ROWS", room)
    kept, lost = ("", "m1", "a", "b", "ping"), ("", "m2", "c", "d", "ping")
    events = [MessageSent(*kept), MessageSent(*lost), MessageDropped(*lost, "loss")]
    run = play(enumerate(events), until=3)
    sessions = tables.Table("sessions", "Sessions", (), ())
    found = {each.name: each for each in tables.for_agents([sessions], run, summarise(run))}
    assert [row[0] for row in found["agents"].rows] == list(order)
