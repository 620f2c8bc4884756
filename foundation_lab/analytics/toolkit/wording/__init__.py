"""Text that several analyses share. Start with `phrases`.

Like each analysis's own `wording` module, these only produce text: they decide nothing, and no code
parses their output. Layout is left to `foundation_lab.documents`.
"""
