"""offered.csv keeps each score that has been in a file to upload."""

import csv
from datetime import UTC, datetime

import pytest

from labgrade.base.errors import GradingError
from labgrade.store.offers import Offer, read_offers, write_offers

pytestmark = pytest.mark.quick

DATE = datetime(2026, 12, 7, 9, 0, 0, 1, UTC)


@pytest.fixture
def file(tmp_path):
    return tmp_path / "offered.csv"


@pytest.mark.parametrize("student", ["0101", "null", 'Bos, "Ada"', "Đặng", "'t Hart", "=1+1", "+49 5", "@ada"])
def test_offers_are_read_as_they_were_written_and_are_no_formulas(file, student):
    offers = [Offer(1, student, 33.33, "0123456789ab", "Raft (47)", DATE), Offer(2, student, 0, "1e5", "", None)]
    write_offers(file, offers)
    assert read_offers(file) == offers
    assert not any(cell.startswith(tuple("=+-@")) for row in csv.reader(file.read_text().splitlines()) for cell in row)


def test_new_folder_has_no_offers(file):
    assert read_offers(file) == []


@pytest.mark.parametrize(
    ("old", "new"), [(b"7.5", b"good"), (b"student", b"who"), (b"ada", b"\xff"), (b",7.5,ab,Raft,", b""), (b",", b";")]
)
def test_damaged_file_is_reported(file, old, new):
    write_offers(file, [Offer(1, "ada", 7.5, "ab", "Raft", None)])
    file.write_bytes(file.read_bytes().replace(old, new))
    with pytest.raises(GradingError, match="offered.csv is damaged"):
        read_offers(file)
