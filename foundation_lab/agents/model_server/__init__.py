"""Add-on: a scripted language model, served on the in-memory network.

Start with `server`.

- `routes`: dispatches each request to the module for its API.
- `chat_completions`, `responses`, `embeddings`, `anthropic_messages`: one module per API.
- `question`, `answers`: the API-independent forms of a request and its response.
"""
