"""Tests of the words for a trial with several groups, in columns and in the data of a picture."""

import pytest

from labrun.labs.raft.narrator import RaftNarrator
from labwatch.picture import page
from labwatch.views.text_timeline import columns
from support.pictures import PictureTrial, page_data, three_groups

pytestmark = pytest.mark.quick


def test_each_group_has_its_own_elections_even_without_the_beginning_of_the_journal():
    header, *events = three_groups().lines()
    for kept in (events, [event for event in events if '"begin"' not in event and '"group"' not in event]):
        elections = page_data(page([header, *kept]))["elections"]
        assert [(e["server"], e["granted"]) for e in elections] == [(0, [1, 2]), (4, [3, 5]), (8, [6, 7])]


def test_columns_have_elections_and_the_calls_between_groups():
    text = "\n".join(columns(three_groups().journal, width=120, narrator=RaftNarrator))
    assert "8: CANDIDATE of term 3, asks for votes -> 6" in text
    assert "client 0: Get(Key='a') -> 4: (Value='')" in text
    assert "4: Install(Shard=1, Number=0) -> 8: (Err='not ready')" in text
    assert "4: Install as before -> 8: 24 answered" in text


def test_only_a_call_without_news_counts_as_repeated():
    fake = PictureTrial()
    fake.add_group(3)
    fake.connect_ends(-1, [0])
    fake.connect_ends(3, [0])
    fake.answers(fake.sends(-1, 0, "Query", Id=1000), Num=1)
    for number in range(30):
        fake.answers(
            fake.sends(3, 0, "Query", Id=number), Num=1 + number // 29, lost="reply dropped" if number == 7 else None
        )
    for shard, pause in ((1, 0), (2, 0), (2, 0), (2, 3)):
        fake.now += pause
        fake.answers(fake.sends(3, 0, "Delete", Shard=shard), Ok=True)
    for lost in ("reply dropped", None):  # the answer to a retry is news, even if an earlier request has got it, too
        fake.answers(fake.sends(3, 0, "Delete", Shard=3), Ok=True, lost=lost)
    kinds = page_data(page(fake.lines()))["messages"]["kind"]
    assert kinds[:31] == ["client", "client", *["repeat"] * 28, "client"]
    assert kinds[31:] == ["between", "between", "repeat", "between", "between", "between"]


@pytest.mark.parametrize("sizes", [[(0, 3), (2, 3)], [(0, 3), (3, 0)], [(5, 3), (0, 3)]])
def test_picture_ignores_groups_that_are_not_in_a_row(sizes):
    groups = [{"name": "g", "first": first, "servers": servers} for first, servers in sizes]
    assert page_data(page(three_groups(groups=groups).lines()))["groups"] == []


def test_picture_keeps_its_header_if_no_operation_was_recorded():
    data = page_data(page(three_groups(message="Get('a') has not returned", history={}).lines()))
    assert (data["message"], len(data["groups"]), data["history"]) == ("Get('a') has not returned", 3, None)
