"""`lab.sensitivity`, which ranks the parameters of a model by their effect. Start with `api`."""
