"""Exclude released programs from collection; the tests in this folder run them."""

collect_ignore_glob = ["*/programs/*", "*/model.py"]
