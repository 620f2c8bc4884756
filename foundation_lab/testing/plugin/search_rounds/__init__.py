"""How a search repeats a test. Start with `rounds`, which repeats it in the process of pytest.

Code that runs only at the first use of something is out of reach there. `first_use` searches it in
`snapshots` of the process, which `initial_states` takes before the tests run. `stalls` notices when
a run in one of them is blocked.
"""
