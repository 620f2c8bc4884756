"""The manual's examples, commands and recipes work as written.

`.ci/manual` runs these tests against the installed wheel. tests/test_docs.py checks the pages.
"""
