"""The usage history of a SimPy model.

- `resources`: builds it from the model's events.
- `stores`: adds the stays of items, and the stores that are declared as pools or queues.
"""
