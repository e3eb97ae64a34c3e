import pytest

from support import browser
from support.browser import Browser
from support.paths import SOLUTIONS
from support.pictures import picture_of_run


@pytest.fixture(scope="package")
def chromium():
    if browser.found() is None:
        pytest.skip(browser.MISSING)
    with Browser.start() as started:
        yield started


@pytest.fixture(scope="package")
def minority_answers(tmp_path_factory):
    """The picture of TestOnePartition3A, in which the leader answers although it is in the minority."""
    service = SOLUTIONS / "broken_services/answers_before_the_commit.py"
    return picture_of_run(tmp_path_factory.mktemp("minority"), "-k", "TestOnePartition3A", "--service", service)
