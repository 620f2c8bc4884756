# What an analysis imports, each name with the module that defines it. They are loaded on first use.

from foundation_lab._interface.suggestions import explains_keywords as explains_keywords
from foundation_lab.analytics.toolkit.dispatch import (
    sources_of as sources_of,
    study_of as study_of,
    survey_of as survey_of,
)
from foundation_lab.analytics.toolkit.journey_cautions import doubts_about as doubts_about
from foundation_lab.analytics.toolkit.query import (
    SERIES as SERIES,
    STREAM as STREAM,
    Data as Data,
    Failed as Failed,
    Names as Names,
    Query as Query,
    as_names as as_names,
)
from foundation_lab.analytics.toolkit.result import Analysis as Analysis, Curve as Curve
from foundation_lab.analytics.toolkit.source import Source as Source
from foundation_lab.analytics.toolkit.subjects import Label as Label, Subject as Subject
from foundation_lab.analytics.toolkit.survey import (
    MOST_ROWS as MOST_ROWS,
    ROW_UNIT as ROW_UNIT,
    Excerpt as Excerpt,
    Row as Row,
    Survey as Survey,
    Variant as Variant,
)
from foundation_lab.analytics.toolkit.windows import Length as Length, Windows as Windows
from foundation_lab.analytics.toolkit.wording.phrases import (
    column_label as column_label,
    metric_name as metric_name,
    moved as moved,
    on_durations as on_durations,
    with_variant as with_variant,
)
from foundation_lab.analytics.toolkit.wording.unfinished import (
    Leftover as Leftover,
    growing_backlog as growing_backlog,
    where_it_grows as where_it_grows,
)
from foundation_lab.prose import (
    Note as Note,
    code as code,
    of_stream as of_stream,
    statement_of as statement_of,
)
from foundation_lab.recording.inputs.opening import DataPath as DataPath, opens_paths as opens_paths
from foundation_lab.stream_metrics.measure import (
    Figures as Figures,
    Metrics as Metrics,
    measure as measure,
)
from foundation_lab.stream_metrics.study import Replicate as Replicate, Study as Study
from foundation_lab.units.clock import Moment as Moment
from foundation_lab.units.values import (
    COEFFICIENT as COEFFICIENT,
    COUNT as COUNT,
    NUMBER as NUMBER,
    PER_SECOND as PER_SECOND,
    SECONDS as SECONDS,
    SHARE as SHARE,
    SLOPE as SLOPE,
    TEXT as TEXT,
    TIME as TIME,
    Formatter as Formatter,
    OpenFigure as OpenFigure,
)
