"""Charts within a page or a notebook cell, which fit any width and have tooltips and zoom."""
