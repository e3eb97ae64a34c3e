"""A reply counts as a confirmation only if the lab knows all of its flags."""

from dataclasses import make_dataclass
from types import SimpleNamespace

import pytest

import labgob
from labrun.labs.shards.diagnoses.broken_transfer import is_plain_confirmation
from labwatch.trial_model import Call


@pytest.mark.parametrize(
    ("values", "is_confirmation"),
    [
        ({"Err": "OK"}, True),
        ({"Success": True, "Err": "", "WrongLeader": False}, True),
        ({"Err": "OK", "Data": b"shard"}, True),
        ({"Err": "OK", "Serving": False}, False),
        ({"Err": "OK", "WrongLeader": True}, False),
        ({"Success": False}, False),
    ],
    ids=str,
)
def test_confirmation(values, is_confirmation):
    reply_type = make_dataclass("Reply", [(name, type(value), type(value)()) for name, value in values.items()])
    call = Call(SimpleNamespace(request=SimpleNamespace(reply_type=reply_type)))
    call.ended = SimpleNamespace(reply=labgob.encode(reply_type(**values)))
    assert is_plain_confirmation(call) is is_confirmation
