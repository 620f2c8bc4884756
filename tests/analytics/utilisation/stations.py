"""The same queue, built from each kind of resource."""

import simpy

import foundation_lab as fl


class Printer(fl.CustomService):
    def __init__(self, sim, name, heads):
        super().__init__(sim, name)
        self.heads = simpy.Resource(sim, heads)

    def use(self, work):
        with self.heads.request() as turn:
            yield turn
            yield from work()


def holder(sim, kind, name, slots):
    """Return a function that calls another one while it holds a slot."""
    if kind == "pool":
        return fl.ConnectionManager(sim, name, size=slots, checkout_timeout=None).call
    if kind == "bulkhead":
        return fl.Bulkhead(sim, name, max_concurrent=slots, max_wait=None).call
    if kind == "shedder":
        return fl.LoadShedder(sim, name, max_concurrent=slots).call
    if kind == "own":
        return Printer(sim, name, slots).use
    if kind == "tokens":
        manager = fl.ResourceManager(sim, name, {"licence": slots})
        return lambda work: manager.call("licence", work)
    get = fl.Server(sim, name, workers=slots).endpoint(lambda call: call.baggage(), "get")
    return lambda work: get(baggage=work)


HOLDERS = ("pool", "bulkhead", "shedder", "own", "tokens", "server")
KINDS = (*HOLDERS, "backend", "asynchronous", "event_loop", "consumer", "prefetch")


def station(sim, kind, slots):
    """Return a function that needs one of some slots for a number of seconds."""

    def sleep(seconds):
        yield seconds

    if kind in HOLDERS:
        hold = holder(sim, kind, "it", slots)
        return lambda seconds: hold(lambda: sleep(seconds))
    if kind == "backend":
        backend = fl.Backend(sim, "it", service_time=1, concurrency=slots)
        return lambda seconds: backend.request(size=seconds)
    if kind == "sharing":
        shared = fl.ProcessorSharing(sim, "it", service_time=1, cores=slots)
        return lambda seconds: shared.request(size=seconds)
    if kind == "event_loop":
        loop = fl.EventLoop(sim, "it", steps=[fl.Cpu(1)], workers=slots)
        return lambda seconds: loop.request([fl.Cpu(seconds)])
    if kind in {"asynchronous", "cores"}:
        limits = {"workers": None, "cores": slots} if kind == "cores" else {"workers": slots}
        server = fl.Server(sim, "it", asynchronous=kind == "asynchronous", **limits)
        get = server.endpoint(lambda call: call.work(call.baggage), "get")
        return lambda seconds: get(baggage=seconds)
    queue = fl.Queue(sim, "it")
    prefetch = slots + 3 * (kind == "prefetch")
    fl.Consumer(
        sim, "worker", queue, lambda job: sleep(job.body), concurrency=slots, prefetch=prefetch
    )
    return queue.publish


def served(kind, slots, jobs, *, patience=None, keep="events"):
    """Return a simulation in which jobs arrive, each given as its time and its seconds of work."""
    sim = fl.Simulation(seed=1, keep=keep)
    use, sizes = station(sim, kind, slots), iter([size for _, size in jobs])

    def job():
        return use(next(sizes))

    limit = None if patience is None else fl.Timeout(sim, "patience", patience)
    arrivals = fl.timestamps([time for time, _ in jobs])
    fl.Workload(sim, "users", arrivals, job if limit is None else lambda: limit.call(job))
    return sim


def random_jobs(rate, number):
    """Return Poisson arrivals with exponential work of one second on average."""
    draw, time = fl.Simulation(seed=7).stream("jobs"), 0.0
    return [(time := time + draw.expovariate(rate), draw.expovariate(1)) for _ in range(number)]
