"""Analyses of calls and messages: where time is spent, and what depends on what.

Start with `call_trees`.

- `workers`: breaks down how the workers of a server spend their time.
- `messages`, `model_calls`: statistics on agent messages and language model calls.
- `request_causes`, `session_causes`: explain the outcome of one request or session.
- `agent_calls`: decides which agent made a call.
- `joins`: pairs up related events, and follows their causes and effects.
- `recordings`: wraps a user's dataframe of calls as a recording.
- `periods`: detects resampled dataframes, whose rows must not be counted as calls.
"""
