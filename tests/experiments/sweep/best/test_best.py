import math
import pickle

import numpy as np
import pytest

from foundation_lab import Backend, Consumer, Queue, Simulation, Workload, exponential, lab, poisson
from foundation_lab.analytics.run_metrics.outcome import Outcome
from foundation_lab.recording.aggregates.sketch import Sample
from tests.experiments.made_up import client, shifted
from tests.experiments.sweep.display.by_hand import costs, measured, over_n, served

CRASH = Outcome("RuntimeError: broken")


def cheapest(results, **options):
    return results.best("cost", direction="min", **options)


def kept(best):
    return [setting["n"] for setting in best.settings]


def shop(seed, service=0.05, errors=0.0):
    sim = Simulation(seed, keep="aggregates")
    db = Backend(sim, "db", concurrency=4, service_time=exponential(service), error_rate=errors)
    Workload(sim, "web", poisson(20), db.request)
    return sim


@pytest.fixture(scope="module")
def shops():
    settings = [{}, {"service": 0.002, "errors": 0.4}, {"service": 0.01}]
    return lab.sweep(shop, settings, seeds=5, until=10, workers=0, metrics="web.error_rate")


def test_pairing_separates_settings_whose_intervals_overlap():
    results = costs([11, 51, 91, 31, 71], [10, 50, 90, 30, 70])
    best = cheapest(results)
    assert (kept(best), best.more_seeds, best.cautions) == ([2], 0, [])
    assert best.frame.select("n", "verdict", "estimate", "difference").rows() == [
        (2, "best", 50, None),
        (1, "worse", 51, 1),
    ]
    assert kept(results.best("cost", direction="max")) == [1]
    assert kept(pickle.loads(pickle.dumps(best))) == [2]


@pytest.mark.parametrize(("p_value", "expected"), [(0.024, [1]), (0.026, [1, 2])])
def test_error_rate_is_divided_among_the_rivals(p_value, expected):
    results = costs([0.0] * 4, [float(shifted(p_value, seed)) for seed in range(4)], [99.0] * 4)
    assert kept(cheapest(results)) == expected
    assert kept(cheapest(results, confidence=0.9)) == [1]


def test_setting_may_be_beaten_by_another_than_the_leader():
    assert kept(cheapest(costs([-50, 50, 0], [1, 2, 3], [2, 3, 4]))) == [1, 2]


def scaled(*scales):
    return [Outcome(samples={"value": Sample.of(np.linspace(1, 2, 500) * s)}) for s in scales]


@pytest.mark.parametrize(("otherwise", "expected"), [(1, [1, 2]), (2, [1])])
def test_two_bursts_do_not_rule_out_a_setting_that_wins_other_seeds(otherwise, expected):
    results = over_n(scaled(*[2] * 5), scaled(9, 9, *[otherwise] * 3))
    assert kept(results.best("p99", direction="min")) == expected


def test_disjoint_intervals_that_decide_are_shown():
    results = over_n(scaled(*[2] * 5), scaled(9, 9, 2, 2, 2))
    best, metric = results.best("p99", direction="min"), results._metric("p99")
    assert best.frame["difference_low"][1] < 0
    for low, high in best.frame.select("low", "high").rows():
        assert metric.range_text(low, high) in repr(best).replace("\n", " ")


def test_one_extreme_run_does_not_keep_a_far_worse_percentile():
    results = over_n(scaled(*[1] * 10), scaled(*[10] * 9, 100))
    best = results.best("p99", direction="min")
    assert best.frame["difference_low"][1] > 0
    assert kept(best) == [1]


def test_difference_from_the_rival_that_decided_is_shown():
    best = cheapest(costs([0, 40, 0, 40, 0], [18, 18, 18, 18, 18], [24, 25, 26, 25, 25]))
    assert kept(best) == [1, 2]
    assert best.frame["difference"][2] == 9
    assert "+7 [" in repr(best).replace("\n", " ")


@pytest.mark.parametrize(
    ("values", "expected"),
    [(([3, 4], [1, 2], [1, 2]), [2, 3]), ((9, 1), [2, 1]), (([None], [None]), [])],
    ids=["tie", "one seed", "no values"],
)
def test_no_winner_and_no_seed_count_is_invented(values, expected):
    best = cheapest(costs(*values))
    assert (kept(best), best.more_seeds) == (expected, None)
    assert "best" not in best.frame["verdict"]
    assert best.headline in repr(best)
    best.plot()


def test_infinite_cost_loses():
    assert kept(cheapest(costs([1.0, math.inf], [1.0, 2.0]))) == [2]


def test_more_seeds_follows_the_power_of_a_paired_t_test():
    # Detecting half a standard deviation with 80 % power takes 34 pairs.
    best = cheapest(costs([0.0] * 3, [-0.5, 0.5, 1.5]))
    assert best.more_seeds == 34 - 3
    assert best.frame["more_seeds"].to_list() == [None, 31]
    assert "seeds=34" in repr(best)


@pytest.mark.parametrize("name", ["cost", "p99", "success", "error_rate", "mean_wait"])
def test_direction_of_own_metric_is_never_guessed(name):
    with pytest.raises(ValueError, match="direction="):
        over_n(measured(**{name: 0.5})).best(name)


@pytest.mark.parametrize(
    "options", [{"direction": "low"}, {"confidence": 95}, {"at_most": {"cost": "little"}}]
)
def test_invalid_arguments_are_rejected(options):
    with pytest.raises(ValueError, match=r"low|95|little"):
        costs(1, 2).best("cost", **{"direction": "min"} | options)


@pytest.mark.parametrize("lost", [CRASH, measured(cost=None)])
def test_losing_a_seed_excludes_a_setting_unless_all_lose_it(lost):
    cheap, dear = [measured(cost=1)] * 2, [measured(cost=2)] * 2
    best = cheapest(over_n([*cheap, lost], [*dear, measured(cost=9)]))
    assert best.frame.select("n", "verdict").rows() == [(2, "best"), (1, "excluded")]
    assert "n=1" in best.headline
    assert kept(cheapest(over_n([*cheap, lost], [*dear, lost]))) == [1]


@pytest.mark.parametrize("field", ["total", "clients"])
def test_stalled_setting_does_not_win(field):
    stalled, work = served(mean=0.01), client(standstill=5.0)
    setattr(stalled, field, work if field == "total" else (work, client("app")))
    assert kept(over_n([stalled] * 3, [served()] * 3).best("mean")) == [2]


@pytest.mark.parametrize("metric", ["p99", "web.mean"])
def test_failing_fast_wins_only_if_the_user_accepts_it(shops, metric):
    assert shops.best(metric).settings == [{"service": 0.01}]
    assert shops.best(metric, at_least={"success": "50%"}).settings[0]["errors"] == 0.4


@pytest.mark.parametrize("metric", ["success", "web.error_rate"])
def test_built_in_rates_have_a_direction(shops, metric):
    assert shops.best(metric).settings == [{}, {"service": 0.01}]


def test_requested_error_rate_has_a_column_and_a_rating(shops):
    assert shops.frame["web.error_rate"].to_list() == pytest.approx(
        list(1 - shops.frame["success"])
    )
    assert "worse" in [trace.name for trace in shops.plot().data]


@pytest.mark.parametrize(("own", "other", "shown"), [(0.97, 1.0, "3 %"), (0.8, 0.8, "20 %")])
def test_headline_states_the_failures_of_a_winner(own, other, shown):
    best = over_n([served(own, mean=0.01)] * 5, [served(other)] * 5).best("mean")
    assert kept(best) == [1]
    assert shown in best.headline
    assert "at_least=" in best.cautions[0]


def test_limits_choose_among_the_settings_that_meet_them():
    runs = [
        [served(mean=mean + seed / 100, cost=cost) for seed in range(5)]
        for cost, mean in enumerate([0.9, 0.3, 0.1])
    ]
    clear, close = (cheapest(over_n(*runs), at_most={"mean": limit}) for limit in ("500ms", 0.325))
    assert kept(clear) == kept(close) == [2]
    assert (len(clear.cautions), len(close.cautions)) == (1, 2)


def test_forest_plot_ranks_and_colours_the_settings(shops):
    figure = lab.plot(shops.best("p99"), title="Shops")
    rows = {trace.name: list(trace.y) for trace in figure.data if trace.name}
    assert rows == {"best": [0], "worse": [1], "excluded": [2]}
    assert list(figure.layout.yaxis.ticktext)[:2] == ["service=0.01", "baseline"]


def counter(seed, tills=1, opening_hours_of_the_shop="nine to five"):
    sim = Simulation(seed)
    desk = Backend(sim, "desk", concurrency=tills, service_time=exponential(1))
    Workload(sim, "web", poisson(2.5), desk.request)
    sim.add_objectives(at_most={"p99": 20})
    return sim


def test_ranking_of_costs_names_its_misses_once_and_keeps_its_values_visible():
    vary = {"opening_hours_of_the_shop": ["nine to five", "all day"], "tills": [1, 6]}
    best = lab.sweep(counter, vary, seeds=2, until=90, workers=0).best("desk.slot_seconds")
    assert len([each for each in best.cautions if "tills=1" in each]) == 1
    figure = best.plot()
    assert "all day, 6" in figure.layout.yaxis.ticktext
    assert {*next(trace for trace in figure.data if trace.name == "excluded").x} == {90}


def test_names_stay_text_in_html():
    best = over_n(measured(**{"<i>": 1})).best("<i>", direction="max")
    assert "<i>" not in best._repr_html_()


def test_tie_is_not_described_as_a_lack_of_seeds():
    tied, close = (cheapest(costs([1, 2], other)) for other in ([1, 2], [2, 1]))
    assert tied._card.findings != close._card.findings
    assert ["[" in best._card.table.layout().rows[1][2] for best in (tied, close)] == [False, True]


def test_plot_uses_the_confidence_and_the_labels():
    best = cheapest(costs([1, 3]), confidence=0.5)
    figure = best.plot(labels={"n": "tills"})
    assert list(figure.data[-1].error_x.array) == pytest.approx([1])
    assert list(figure.layout.yaxis.ticktext) == ["tills=1"]


@pytest.mark.parametrize(("limit", "count"), [(0, "5 of 5"), (3, "2 of 5")])
def test_missed_limits_are_counted(limit, count):
    results = lab.sweep(
        lambda seed, n: {"cost": n + seed},
        {"n": [1, 9]},
        seeds=5,
        at_most={"cost": limit},
        workers=0,
    )
    assert any(count in caution for caution in cheapest(results).cautions)


def post_office(seed, deliveries):
    """A fifth of the deliveries fail. Giving up on them is faster than trying again."""
    sim = Simulation(seed)
    van = Backend(sim, "van", concurrency=9, service_time=exponential(0.02), error_rate=0.2)
    parcels = Queue(sim, "parcels", max_deliveries=deliveries, retry_delay=0.2)
    Consumer(sim, "driver", parcels, lambda message: van.request(), concurrency=9)
    Workload(sim, "web", poisson(10), lambda: parcels.publish("parcel"))
    sim.add_objectives(at_most={"journeys.web.p95": 9}, at_least={"parcels.success": 0.999})
    return sim


@pytest.fixture(scope="module")
def post_offices():
    named = ["journeys.p95", "web (end to end).p95"]
    grid = {"deliveries": [1, 2, 9]}
    return lab.sweep(post_office, grid, seeds=2, until=15, workers=0, metrics=named)


@pytest.mark.parametrize("stream", ["journeys.web", "web (end to end)", "journeys", "parcels"])
def test_success_rate_is_that_of_the_ranked_stream(post_offices, stream):
    shown = post_offices.best(f"{stream}.p95").frame.sort("deliveries")["success"]
    assert shown.to_list() == post_offices.summary(f"{stream}.success")["estimate"].to_list()
    assert shown[0] < 0.9


def test_setting_that_misses_an_objective_cannot_win(post_offices):
    best = post_offices.best("journeys.web.p95", at_least={"journeys.web.success": 0.5})
    fastest = best.frame.sort("estimate").row(0, named=True)
    assert (fastest["deliveries"], fastest["verdict"]) == (1, "excluded")
    assert best.settings == [{"deliveries": 9}]


def test_each_contender_is_blamed_only_for_its_own_misses():
    def branch(seed, name):
        sim = post_office(seed, deliveries=1)
        sim.add_objectives(at_most={"web.count": 1 if name == "north" else 999})
        return sim

    results = lab.sweep(
        branch, {"name": ["north", "south"]}, seeds=2, until=15, workers=0, journeys=True
    )
    best = results.best("journeys.web.p95")
    blamed = [("north" in text, "count" in text) for text in best.cautions if " missed " in text]
    assert blamed == [(True, True), (False, False)]
    assert best.headline.count("north") == best.headline.count("south") == 2
