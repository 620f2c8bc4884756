"""Safe file output: one set of rules for reserving, recognising and replacing files and folders.

1. Files and folders that foundation-lab did not write are never replaced, even with `force`.
2. Earlier results are replaced only with `force`. Reports and audits are derived from other files,
   so they are replaced without it, unless they have been edited.
3. An output is reserved before the work starts, so a second process fails immediately. Writes are
   atomic.
4. A recording is replaced together with its report and its unmodified exports. Other files in its
   folder are kept.
5. A page is written in the format that its file extension names, or a warning explains why not (see
   `pages` and `browser`).
"""
