"""Alert rules and notifications in scenario files and in Prometheus and Alertmanager files.

Start with `alert_rules` and `notifications`.

- `rule_files`, `alertmanager`: read Prometheus rule files and Alertmanager configurations.
- `alertmanager_matchers`: parses matchers.
- `alertmanager_notes`: flags settings that do not mean what they seem to say.
- `incidents`: reads a table of known incidents.
"""
