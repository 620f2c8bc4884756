"""Results as people read them: as tables, and as the view "Which change helped?".

Start with `verdicts.py`, which decides what is marked. `tables.py` has the texts for terminals and
notebooks, and `page.py` writes the view. If the settings form a `grid`, the view has `sliders`,
whose charts come from `courses` and `paths`.
"""
