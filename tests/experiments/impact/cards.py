"""The card of the fault table, for work that was written by hand."""

from foundation_lab.analytics.fault_effects.comparison import compare
from foundation_lab.analytics.fault_effects.counterfactual import EpisodeFinding
from foundation_lab.analytics.fault_effects.episodes import episodes_of
from foundation_lab.analytics.fault_effects.fault_table import fault_rows
from foundation_lab.analytics.fault_effects.periods import episodes_within
from foundation_lab.experiments.impact.table import fault_card
from tests.analytics.fault_effects.by_hand import UNTIL
from tests.analytics.fault_effects.fault_tables import OUTAGE, steady
from tests.reporting.worlds import play

DURING, USUAL = range(50, 100), steady()


def card_of(run, faults=(OUTAGE,), usual=USUAL):
    episodes = episodes_of(compare(usual, run), faults) if usual else episodes_within(run, faults)
    rows = fault_rows(episodes, "no faults" if usual else "before")
    findings = [EpisodeFinding(episode, [], has_struck=True) for episode in episodes]
    return fault_card(play([], until=UNTIL), findings, rows)
