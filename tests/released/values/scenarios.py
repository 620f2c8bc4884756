"""Scenarios of twelve shapes, each with three healthy seeds and three sets of faults."""

from copy import deepcopy


def exponential(mean):
    return {"kind": "exponential", "mean": mean}


def poisson(rate):
    return {"kind": "poisson", "rate": rate}


def client(arrivals, *call, **options):
    return {"arrivals": arrivals, "call": list(call), **options}


def backend(mean, slots=1):
    return {"kind": "backend", "concurrency": slots, "service_time": exponential(mean)}


def server(workers, *steps):
    return {"kind": "server", "workers": workers, "endpoints": {"get": list(steps)}}


def single_queue(load):
    return {"services": {"db": backend(load / 10)}, "workloads": {"web": client(poisson(10), "db")}}


SHAPES = {
    "q50": single_queue(0.5),
    "q75": single_queue(0.75),
    "q90": single_queue(0.9),
    "chain": {
        "services": {
            "api": server(32, "2ms", "orders.get"),
            "orders": server(8, {"work": {"kind": "lognormal", "median": 0.02, "sigma": 0.5}}, "db"),
            "db": backend(0.06),
        },
        "workloads": {"web": client(poisson(10), "api.get")},
    },
    "fan": {
        "services": {
            "api": server(32, "2ms", {"parallel": ["search", "prices", "db"]}),
            "search": backend(0.04, 2),
            "prices": backend(0.02, 2),
            "db": backend(0.05),
        },
        "workloads": {"web": client(poisson(8), "api.get")},
    },
    "cache": {
        "services": {"front": {"kind": "cache", "ttl": 3600}, "db": backend(0.08, 2)},
        "workloads": {"web": client(poisson(15), "front", "db", keys={"kind": "zipf", "count": 1000})},
    },
    "closed": {
        "services": {"db": backend(0.06)},
        "workloads": {
            "staff": {"kind": "closed_loop", "users": 15, "think_time": exponential(1), "call": ["db"]}
        },
    },
    "ramp": {
        "services": {"db": backend(0.05)},
        "workloads": {
            "web": client({"kind": "ramp", "start_rate": 3, "end_rate": 17, "duration": 300}, "db")
        },
    },
    "daily": {
        "horizon": 172_800,
        "start": "2026-03-02T00:00:00Z",
        "services": {"db": backend(12)},
        "workloads": {"web": client({"kind": "diurnal", "low": 0.008, "high": 0.06}, "db")},
    },
    "batch": {
        "services": {"db": backend(0.05, 2)},
        "workloads": {
            "web": client(poisson(10), "db"),
            "batch": client(
                {"kind": "timestamps", "seconds": [40] * 200, "period": 100}, "db", max_in_flight=4
            ),
        },
    },
    "broker": {
        "services": {
            "jobs": {"kind": "queue"},
            "db": backend(0.1, 4),
            "worker": {"kind": "consumer", "queue": "jobs", "call": ["db"], "concurrency": 2},
        },
        "workloads": {"web": client(poisson(10), "jobs")},
    },
    "agents": {
        "horizon": 1200,
        "agents": {
            "members": ["a1", "a2", "a3", "a4", "a5"],
            "capabilities": ["vote"],
            "think_time": {"kind": "lognormal", "median": 0.2, "sigma": 0.6},
            "network": {"latency": exponential(0.05), "loss": 0.02},
            "sessions": {
                "protocol": {
                    "kind": "majority_vote",
                    "question": "go?",
                    "choices": ["yes", "no"],
                    "weights": [2, 1],
                    "resend_interval": 0.5,
                },
                "interval": 5,
                "timeout": 3,
            },
        },
    },
}


def fault(kind, service, start, duration, **options):
    return {"kind": kind, "service": service, "start": start, "duration": duration, **options}


def slow(service, start, duration, factor):
    return fault("slow_down", service, start, duration, factor=factor)


def errors(service, start, duration, rate):
    return fault("error_rate", service, start, duration, rate=rate)


def delay(service, start, duration, seconds):
    return fault("latency", service, start, duration, delay=seconds)


MAJORITY = ["a1", "a2", "a3"]

FAULTS = {
    "q50": [
        [slow("db", 120, 40, 2)],
        [errors("db", 200, 30, 0.2)],
        [delay("db", 60, 30, 0.3), fault("outage", "db", 220, 10)],
    ],
    "q75": [
        [slow("db", 120, 40, 1.5)],
        [fault("pause", "db", 150, 8)],
        [errors("db", 60, 30, 0.3), slow("db", 200, 30, 2)],
    ],
    "q90": [[slow("db", 120, 30, 1.5)], [errors("db", 200, 30, 0.1)], [delay("db", 100, 40, 2)]],
    "chain": [
        [slow("db", 120, 40, 2)],
        [delay("orders", 150, 40, 0.3)],
        [errors("orders", 60, 30, 0.3), slow("db", 200, 30, 2)],
    ],
    "fan": [
        [slow("prices", 120, 40, 8)],
        [errors("search", 150, 40, 0.2)],
        [slow("search", 60, 30, 5), slow("db", 200, 30, 3)],
    ],
    "cache": [
        [{"kind": "cache_flush", "service": "front", "at": 180}],
        [slow("db", 180, 40, 6)],
        [fault("outage", "db", 200, 30)],
    ],
    "closed": [
        [slow("db", 120, 40, 2)],
        [fault("outage", "db", 150, 20)],
        [fault("pause", "db", 80, 20), slow("db", 200, 30, 3)],
    ],
    "ramp": [[slow("db", 100, 30, 3)], [errors("db", 150, 30, 0.2)], [delay("db", 60, 30, 0.3)]],
    "daily": [
        [slow("db", 90_000, 7200, 4)],
        [errors("db", 130_000, 3600, 0.3)],
        [slow("db", 135_000, 3600, 2)],
    ],
    "batch": [[slow("db", 180, 30, 4)], [errors("db", 90, 30, 0.2)], [delay("db", 180, 30, 0.3)]],
    "broker": [
        [slow("db", 120, 40, 4)],
        [fault("outage", "db", 150, 20)],
        [{"kind": "crash", "service": "worker", "at": 120, "down_for": 60}],
    ],
    "agents": [
        [{"kind": "crash", "services": MAJORITY, "at": 500, "down_for": 150}],
        [{"kind": "slow_down", "services": MAJORITY, "start": 500, "duration": 200, "factor": 5}],
        [{"kind": "partition", "services": MAJORITY, "start": 300, "duration": 120}],
    ],
}


def scenario(shape, seed, faults=()):
    found = {"name": shape, "description": "What happens?", "seed": seed, "horizon": 300}
    return deepcopy(found | SHAPES[shape] | ({"faults": faults} if faults else {}))


HEALTHY = {f"{shape}-h{n}": scenario(shape, 100 + n) for shape in SHAPES for n in range(3)}
FAULTY = {
    f"{shape}-f{n}": scenario(shape, 110 + n, faults)
    for shape in SHAPES
    for n, faults in enumerate(FAULTS[shape])
}
