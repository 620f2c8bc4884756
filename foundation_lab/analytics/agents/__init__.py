"""Analyses of agents: their messages, sessions and calls to language models.

Start with `messages`.

- `model_calls`: totals of the calls to language models.
- `session_causes`, `session_example`: explain how a session ended, and choose one to show.
- `agent_calls`: decides which agent made a call.
- `idle_agents`: finds the agents that do nothing.
- `traced_messages`: reads the calls in imported traces as messages.
"""
