"""Safe output: files and folders are reserved, recognised and replaced by the same rules.

1. Files and folders that foundation-lab did not write are never replaced, not even with `force`.
2. Earlier results are replaced only with `force`. Reports and audits are derived from other files,
   so they are replaced without it.
3. An output is reserved before the work starts; a second process fails at once. Writes are atomic.
4. A recording is replaced together with its report and its unchanged exports. Other files in its
   folder are kept.
5. A page is what the ending of its file says, or a warning explains why not (`pages`, `browser`).
"""
