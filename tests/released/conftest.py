"""Exclude released programs and plugin tests from collection; the tests in this folder run them."""

collect_ignore_glob = ["*/programs/*", "*/plugin/*", "*/model.py"]
