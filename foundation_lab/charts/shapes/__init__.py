"""The shapes of charts. A plot selects data, and a shape decides how they look.

A shape takes numbers in the units of the frames (seconds, rates per second and fractions), each
with a unit from `units.values`. It chooses the displayed unit, axes, colours, legend and height,
shortens names, and adds a note if it leaves something out.

- `lines`: panels of curves over time or over a parameter. `curves` has their data types,
  `curve_marks` draws them, `line_ends` labels them, and `thinning` chooses among too many points.
- `timeline`: a run from top to bottom, as charts, strips and constants on one time axis.
- `lanes`: states and events over time, with a row for each subject.
- `intervals`: a few labelled intervals in lanes, of which only the order counts.
- `dots`: estimates with intervals, in named rows.
- `bars`: lengths in named rows, and histograms.
- `heat_map`: counts over time, and tables of coloured cells.
- `graph`: nodes and arrows.
- `waterfall`: nested spans of time, such as the calls of a request.
- `sequence`: messages between lifelines.
"""
