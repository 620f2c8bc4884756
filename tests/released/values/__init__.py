"""The answers that each release gave for a fixed corpus.

- `scenarios` and `user_programs`: the corpus. Add to it, but never change what is there.
- `questions`: the calls that are made on each case.
- `answers`: reduces a result to its values, without wording.
- `stored`: saves the answers, and decides which differences break a released program.
"""
