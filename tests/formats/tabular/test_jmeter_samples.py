"""Each request in the results of JMeter counts once."""

import pytest

from foundation_lab import formats
from tests.formats.samples import write_lines

T = 1_772_452_800_000
TOTAL = "Number of samples in transaction : 2, number of failing samples : 0"


@pytest.fixture
def read(tmp_path):
    def read(*samples):
        """Read samples given by label, start and duration, then perhaps thread and message."""
        lines = ["timeStamp,elapsed,label,responseCode,responseMessage,threadName,success"]
        for label, start, elapsed, *more in samples:
            thread, message = (*more, *("a", "OK")[len(more) :])
            lines.append(f'{T + start},{elapsed},{label},200,"{message}",{thread},true')
        return formats.read(write_lines(tmp_path / "results.jtl", *lines))

    return read


def labels(recording):
    return sorted(recording.calls["operation"])


def test_redirects_and_resources_are_parts_of_their_sample(read):
    parts = [("page-0", 0, 40), ("page-1", 40, 60), ("page-1-0", 50, 9), ("page-2", 100, 0)]
    recording = read(("page", 0, 100), ("cart", 5, 50, "b"), *parts)
    assert labels(recording) == ["cart", "page"]
    assert "parts of others: 4" in recording.describe()


@pytest.mark.parametrize(
    "other",
    [("step-1", 100, 50), ("step-1", 10, 50, "b"), ("other-1", 10, 50), ("step-a", 10, 50)],
    ids=["later", "other thread", "other label", "no number"],
)
def test_sample_with_a_number_in_its_label_is_kept(read, other):
    assert len(read(("step", 0, 100), other).calls) == 2


def test_without_threads_parts_must_be_numbered_from_0(read):
    assert len(read(("item", 0, 100, ""), ("item-1", 10, 50, "")).calls) == 2
    assert len(read(("item", 0, 100, ""), ("item-0", 10, 50, "")).calls) == 1


def test_part_belongs_to_the_sample_above_it(read):
    samples = [("page", 0, 100), ("page-0", 0, 40), ("page", 500, 100), ("page-0", 500, 40)]
    assert labels(read(*samples)) == ["page", "page"]


def test_total_below_its_samples_is_left_out(read):
    recording = read(("cart", 0, 40), ("pay", 40, 60), ("buy", 0, 100, "a", TOTAL))
    assert labels(recording) == ["cart", "pay"]
    assert "totals of transactions left out: 1" in recording.describe()


def test_total_above_its_samples_is_left_out_even_after_a_pause(read):
    first = [("buy", 0, 100, "a", TOTAL), ("buy-0", 0, 40), ("buy-1", 40, 60)]
    paused = [("buy", 1000, 50, "a", TOTAL), ("buy-0", 3000, 50)]
    assert labels(read(*first, *paused)) == ["buy-0", "buy-0", "buy-1"]


def test_totals_without_their_samples_are_the_requests(read):
    others = [("ping", 100, 5), ("ping", 20, 5, "b")]
    assert labels(read(("buy", 0, 100, "a", TOTAL), *others)) == ["buy", "ping", "ping"]


def test_total_is_left_out_of_xml_too(tmp_path):
    path = write_lines(
        tmp_path / "results.jtl",
        "<testResults>",
        f'<httpSample t="40" ts="{T}" s="true" lb="cart" rc="200" rm="OK" tn="a"/>',
        f'<sample t="40" ts="{T}" s="true" lb="buy" rc="200" rm="{TOTAL}" tn="a"/>',
        "</testResults>",
    )
    assert labels(formats.read(path)) == ["cart"]


def test_parts_may_be_named_by_their_urls(read):
    parts = [("http://shop/", 0, 40), ("https://shop/a.css", 40, 60)]
    others = [("http://shop/other-thread", 10, 20, "b"), ("http://shop/later", 100, 20)]
    found = labels(read(("page", 0, 100), *parts, *others))
    assert found == ["http://shop/later", "http://shop/other-thread", "page"]


@pytest.mark.parametrize(
    ("headings", "total"),
    [
        ([], f'"{TOTAL}",a,,true,null'),
        (
            ["timeStamp,elapsed,label,responseCode,responseMessage,threadName,type,success,URL"],
            ",a,,true,null",
        ),
    ],
    ids=["without headings", "without messages"],
)
def test_totals_are_found_in_other_layouts(tmp_path, headings, total):
    rows = [f"{T},40,cart,200,,a,text,true,http://shop/", f"{T + 40},5,script,200,,a,,true,null"]
    path = write_lines(tmp_path / "results.jtl", *headings, *rows, f"{T},45,buy,200,{total}")
    assert labels(formats.read(path)) == ["cart", "script"]
