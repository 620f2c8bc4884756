"""The usage history of a SimPy model.

- `resources`: builds it from the model's events.
- `stores`: adds the stores that act as pools or queues.
- `store_workers`: measures how busy the workers of a queue are.
"""
