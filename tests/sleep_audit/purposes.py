"""Tests that sleep, each for a purpose that the auditor can name."""

from __future__ import annotations

from foundation_lab.sleep_audit import Purpose

SAYS = {
    Purpose.PROCESS_RESTART: """
        def test_restart(worker):
            worker.kill()
            time.sleep(1)
            assert worker.pid != old
        """,
    Purpose.ASYNC_TASK: """
        async def test_it():
            task = asyncio.create_task(work())
            await asyncio.sleep(0.1)
            assert task.done()
        """,
    Purpose.BREAKER: """
        def test_the_breaker_closes_again(breaker):
            breaker = CircuitBreaker(fail_max=3, reset_timeout=0.5)
            fail(breaker)
            time.sleep(0.6)
            assert breaker.current_state == "half-open"
        """,
    Purpose.PUBLISH: """
        def test_it(bus):
            bus.publish("topic", "hello")
            time.sleep(0.03)
            assert received == ["hello"]
        """,
    Purpose.POOL: """
        def test_idle_connections_return_to_the_pool(pool):
            pool.putconn(conn)
            time.sleep(0.1)
            assert pool.idle == 1
        """,
    Purpose.CLEANUP: """
        def teardown_function():
            time.sleep(0.1)
        """,
    Purpose.RETRY: """
        def test_it():
            for attempt in range(3):
                try:
                    connect()
                except OSError:
                    time.sleep(1)
        """,
    Purpose.TIMER: """
        def test_it(scheduler):
            scheduler.add_job(tick, interval=0.1)
            time.sleep(0.15)
            assert len(ticks) == 1
        """,
    Purpose.EXPIRY: """
        def test_it(cache):
            cache.put("k", 1, ttl=1)
            time.sleep(1.1)
            assert cache.get("k") is None
        """,
    Purpose.POLLING: """
        def test_it():
            while not ready():
                time.sleep(0.1)
        """,
    Purpose.YIELD: """
        async def test_it():
            await asyncio.sleep(0)
        """,
    Purpose.SIMULATED_WORK: """
        def test_it():
            def slow():
                time.sleep(5)
            limited(slow)
        """,
    Purpose.NEGATIVE_WAIT: """
        def test_it(callback):
            cancel()
            time.sleep(0.2)  # nothing may be called any more
            callback.assert_not_called()
        """,
    Purpose.PACING: """
        def test_it(client):
            for _ in range(5):
                client.ping()
                time.sleep(0.2)
        """,
    Purpose.EXTERNAL_SYSTEM: """
        def test_it(client):
            client.write("k")
            time.sleep(0.5)  # the database replica is eventually consistent
            read("k")
        """,
    Purpose.UNKNOWN: """
        def test_it():
            one()
            time.sleep(1)
            two()
        """,
}
