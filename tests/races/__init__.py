"""Concurrent programs on the services and the virtual runtime; `make search` searches them."""
