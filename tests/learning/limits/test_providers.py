"""The slots and the refusals of providers of language models."""

from functools import cache

import pytest

from foundation_lab import lab
from foundation_lab.errors import InvalidFile
from foundation_lab.learning.limits.providers import find_providers
from foundation_lab.learning.limits.slots import find_slots
from foundation_lab.recording.traces.requests import table_of
from tests.learning.by_hand import random_queue, request
from tests.learning.traced import CLIENT, World

INTERNAL = 1


def chat(visit, model, *, limit, host="llm", refusals=0):
    attributes = {
        "gen_ai.operation.name": "chat",
        "gen_ai.request.model": model,
        "gen_ai.provider.name": "acme",
        "server.address": host,
    }
    with visit.slot("semaphore") as permit:
        yield permit
        with visit.span(f"chat {model}", CLIENT, **attributes) as call:
            refused = {"http.request.method": "POST", "http.response.status_code": "429"}
            for _ in range(refusals):
                with call.span("POST", CLIENT, **refused) as attempt:
                    attempt.record["status"] = {"code": 2}
                    yield visit.sleep(0.005)
                yield visit.sleep(2, 0.01)
            sending = call.span("POST", CLIENT, **{"http.request.method": "POST"})
            with sending, visit.slot(limit) as slot:
                yield slot
                if "cores" in visit.world.limits:
                    yield from visit.compute(0.25)
                else:
                    yield visit.sleep(0.5, 0.3)


@cache
def system(models=("small", "large"), *, apart=False, refuses=False, load=1, pods=1, **sizes):
    """Return an agent that asks each model once; `apart` gives each model a limit of its name."""

    def handle(visit):
        names = {"gen_ai.operation.name": "invoke_agent", "gen_ai.agent.name": "clerk"}
        with visit.span("invoke_agent", INTERNAL, "app", visit.number % pods, **names) as agent:
            for model in models:
                refusals = int(refuses and visit.number % 10 == 0)
                yield from chat(agent, model, limit=model if apart else "slots", refusals=refusals)
                yield visit.sleep(0.01)

    return World(handle, rate=2.6 / len(models), count=120, load=load, **sizes)


@cache
def learned(*models, **options):
    return system(*models, **options).learned()


def cautions(model, *overrides):
    options = {"seeds": 1, "workers": 0, "until": 20, "progress": False}
    return " ".join(lab.sweep(model, overrides=overrides, **options).cautions)


def slots_of(model):
    return dict(
        model.services.filter(model.services["service"] != "clerk")["service", "workers"].rows()
    )


@pytest.mark.parametrize("options", [{}, {"refuses": True}, {"pods": 2}])
def test_models_share_the_slots_of_their_provider(options):
    world, model = system(slots=2, **options), learned(slots=2, **options)
    services = model.scenario().services
    assert services["acme_slots"].size == 2
    assert services["small"].shared_workers == services["large"].shared_workers == "acme_slots"
    busier = system(slots=2, load=1.4, **options)
    assert busier.p95 > 1.2 * world.p95
    assert world.forecast(model, 1.4) == pytest.approx(busier.p95, rel=0.1)


def test_more_slots_remove_the_recorded_waits():
    world, model = system(slots=2), learned(slots=2)
    forecast = world.forecast(model, 1, "services.acme_slots.size=6")
    assert forecast == pytest.approx(system(slots=6).p95, rel=0.05)


def test_model_with_workers_of_its_own_leaves_the_shared_slots():
    world, model = system(slots=2), learned(slots=2)
    own = ("services.small.workers=9", "services.large.workers=9")
    assert world.forecast(model, 1, *own) == pytest.approx(system().p95, rel=0.05)
    assert "small has workers of its own" in cautions(model, *own)
    assert "of its own" not in cautions(model) + repr(model)


def test_shared_workers_must_name_a_pool():
    with pytest.raises(InvalidFile, match=r"shared_workers.*acme_slots"):
        learned(slots=2).scenario(overrides=["services.small.shared_workers=acme_slot"])


def test_known_limit_of_a_single_model_changes_nothing():
    world, model = system(("llama",), slots=2), learned(("llama",), slots=2)
    assert slots_of(model) == {"llama": 2}
    entered = world.forecast(model, 1, "services.llama.workers=2")
    assert entered == pytest.approx(world.p95, rel=0.02)


def test_models_with_limits_of_their_own_are_told_apart():
    assert slots_of(learned(apart=True, small=1, large=1)) == {"small": 1, "large": 1}
    assert "acme_slots" not in learned(apart=True, small=1, large=1).text


def test_semaphore_of_the_callers_is_the_limit():
    assert slots_of(learned(semaphore=2)) == {"small": 2, "large": 2}


def test_provider_without_a_queue_gets_no_limit_and_a_caution_for_a_low_one():
    model = learned()
    assert slots_of(model) == {"small": None, "large": None}
    assert "the provider of small, large serves at once" in cautions(model, "what_if.load=2")
    assert "counts twice" in cautions(model, "services.acme_slots.size=2")
    assert "counts twice" not in cautions(model, "services.acme_slots.size=50")


@pytest.mark.parametrize("seed", range(3))
def test_busy_provider_without_a_limit_gets_none(seed):
    times = random_queue(60, 0.4, 300, shape=2, seed=seed)
    (slots,) = find_slots([request(start, end) for start, _, end in times], ["api"], can_count=True)
    assert slots.queueing.workers.number is None


def test_refusals_are_counted():
    counted = "The provider of small, large refused 24 of 264 attempts"
    assert cautions(learned(slots=2, refuses=True)).startswith(counted)
    assert "refused" not in repr(learned(slots=2))


def test_calls_that_slow_each_other_down_are_noticed():
    assert "as on a shared GPU" in repr(learned(("llama", "llama"), cores=1))
    assert "GPU" not in repr(learned(("llama",), slots=2))


def test_providers_are_told_apart_by_address_and_a_call_begins_with_its_last_attempt():
    def handle(visit):
        def model(name, **more):
            attributes = {"gen_ai.operation.name": "chat", "gen_ai.request.model": name}
            return app.span("chat", CLIENT, **attributes, **more)

        with visit.span("ask", 2, "app") as app:
            with model("small", **{"gen_ai.system": "acme"}) as call:
                for host in ("old", "llm"):
                    with call.span(
                        "POST", CLIENT, **{"http.method": "POST", "server.address": host}
                    ):
                        yield visit.env.timeout(1)
            for name, port in (("large", ""), ("other", "81")):
                with model(name, **{"server.address": "llm", "server.port": port}):
                    yield visit.env.timeout(1)

    recording = World(handle, count=1).recording()
    rows, providers = find_providers(recording, table_of(recording)[0])
    assert providers == [("acme", ["small", "large"], 3, 0), ("provider", ["other"], 1, 0)]
    lengths = rows.select("service", (rows["end"] - rows["start"]) / 1e9).rows()
    assert [(name, round(seconds, 3)) for name, seconds in lengths] == [
        ("app", 4),
        ("small", 1),
        ("large", 1),
        ("other", 1),
    ]


def test_slots_are_unknown_in_a_sample_and_refused_calls_take_none():
    calls = [request(0, 10), request(1, 11), request(2, 3, outcome="rejected")]
    (slots,) = find_slots(calls, ["api"], can_count=False)
    assert (slots.peak, slots.is_contended, slots.evidence) == (2, False, 0)
    assert slots.queueing.workers[:3] == (None, 1, "unknown")


def test_model_says_which_slots_are_shared():
    model = learned(slots=2)
    assert "Calls to small, large waited for 2 slots that they share" in " ".join(model.remarks())
    assert repr(model).count("2 shared") == 2
    assert model.text.count("a number gives this model slots of its own") == 2


def test_a_single_slot_is_found():
    times = random_queue(1, 0.7, 200)
    (slots,) = find_slots([request(start, end) for start, _, end in times], ["api"], can_count=True)
    assert (slots.queueing.workers.number, slots.is_contended) == (1, False)
