"""What a report says about a run in sentences. Start with `opening`.

The faults of a simulation are known, so `simulations` lists them with their effects. Imported
telemetry has no such record, so `imports` describes the incidents that a search found.

- `evidence`: the results that these share. `faults` reruns the model for it.
- `problems`, `components`, `requests`: stalls and losses, what components report, and errors.
- `changes`: which trends and anomalies are news.
"""
