"""Reruns a test for each round of a search.

Start with `rounds`, which reruns the test inside the pytest process. That cannot reach code which
runs only on first use, so such code is searched in forked processes:

- `first_use`: runs that search.
- `snapshots`: forks of the process, from which every run starts in the same state.
- `initial_states`: takes the snapshots before the tests run.
- `stalls`: detects a run that is blocked in a fork.
"""
