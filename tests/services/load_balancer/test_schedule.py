"""The credit of smooth weighted round robin when the hosts change."""

from foundation_lab.services.load_balancer.algorithm import SmoothRound


def picks(schedule, hosts, count):
    hosts = tuple(hosts)
    return "".join(schedule.pick(hosts, [1.0] * len(hosts), len(hosts)) for _ in range(count))


def test_hosts_keep_their_credit_in_and_out_of_rotation():
    schedule = SmoothRound()
    assert picks(schedule, "abc", 2) == "ab"
    assert picks(schedule, "ab", 2) == "ab"
    assert picks(schedule, "abc", 3) == "cab"


def test_only_a_removed_host_loses_its_credit():
    schedule = SmoothRound()
    assert picks(schedule, "abc", 2) == "ab"
    schedule.forget("b")
    assert picks(schedule, "abc", 3) == "cba"
