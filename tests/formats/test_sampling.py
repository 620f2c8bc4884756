"""The sample rate that spans state."""

import pytest

from foundation_lab import formats, lab
from foundation_lab.recording.exports.otlp import trace_state_of
from foundation_lab.recording.recording import Recording
from tests.formats.metrics.answers import notes
from tests.formats.samples import attributes, of_service, parent, span, write_lines


def request(number, state=None, **tags):
    own = attributes({key.replace("_", "."): value for key, value in tags.items()})
    fields = {"traceId": f"{number:032x}", "traceState": state, "attributes": own, "kind": 2}
    return span(number, 100 * number, 100 * number + 10, **fields)


@pytest.fixture
def read(tmp_path):
    def read(*spans):
        line = {"resourceSpans": [of_service("shop", spans=spans)]}
        return formats.read(write_lines(tmp_path / "traces.json", line))

    return read


@pytest.mark.parametrize(
    ("stated", "rate"),
    [
        ({"state": "ot=th:e6666666666666"}, 0.1),
        ({"state": "a=b, ot=rv:12;th:fd70a,c=d"}, 0.01),
        ({"state": "ot=p:3;r:5"}, 0.125),
        ({"state": "es=s:0.2"}, 0.2),
        ({"w3c_tracestate": "ot=th:8"}, 0.5),
        ({"sampler_type": "probabilistic", "sampler_param": 0.001}, 0.001),
        ({"sampler_type": "probabilistic", "sampler_param": 7}, None),
        ({"sampler_type": "const", "sampler_param": 0.5}, None),
        ({"state": "ot=th:0"}, None),
        ({"state": "robot=th:8"}, None),
    ],
)
def test_stated_rate_is_kept_and_said(read, stated, rate):
    recording = read(request(1, **stated))
    assert recording.facts.sample_rate == rate
    assert (f"1 in {1 / rate:g} (sample rate {rate})" if rate else "shop") in notes(recording)
    assert ("sampled" in notes(recording)) == (rate is not None)
    assert "differ" not in notes(recording)


def test_each_trace_counts_by_the_rate_of_its_outermost_span(read):
    inner = request(1, "ot=th:8") | {"spanId": "b"} | parent(1)
    recording = read(inner, request(1, "ot=th:e"), request(2))
    assert recording.facts.sample_rate == 0.2222  # two traces stand for 8 + 1
    assert "sample rates differ, from 0.125 to 1" in notes(recording)


def test_rate_limiter_gives_a_note_but_no_rate(read):
    recording = read(request(1, sampler_type="ratelimiting", sampler_param=0.5))
    assert recording.facts.sample_rate is None
    assert "the real traffic is unknown and higher: 1" in notes(recording)


def test_rate_survives_saving_and_exporting(read, tmp_path):
    recording = read(request(1, "ot=th:e6666666666666"))
    assert Recording.load(recording.save(tmp_path / "saved")).facts.sample_rate == 0.1
    assert formats.read(formats.write_otlp(recording, tmp_path / "out")).facts.sample_rate == 0.1


def test_stated_rate_is_the_default_of_learn(read, tmp_path):
    recording = read(*(request(number, "ot=th:c") for number in range(1, 41)))

    def requests(source, **arguments):
        return len(lab.run(lab.learn(source, **arguments)).frame("request.finished"))

    scaled = requests(recording, sample_rate=0.25)
    assert requests(recording) == requests(tmp_path / "traces.json") == scaled
    assert scaled > 2 * requests(recording, sample_rate=1)


@pytest.mark.parametrize(
    ("rate", "state"), [(0.25, "ot=th:c"), (1, "ot=th:0"), (1e-20, "ot=th:" + "f" * 14)]
)
def test_rate_is_written_as_a_threshold(rate, state):
    assert trace_state_of(rate) == state
