"""How a service calls the function that it was given, and what the call's end means.

Start with `invocation`.

- `delegated_call`: work whose caller may stop waiting.
- `quorum`: waits for the first k of n calls.
- `failure_origins`: whether a user's service failed by itself, or passed an error on.
"""
