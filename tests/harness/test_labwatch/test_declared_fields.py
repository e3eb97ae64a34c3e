"""A reply reads as the student has declared it."""

import enum
from dataclasses import dataclass

import pytest

import labgob
from labwatch.declared_fields import as_declared
from labwatch.wording import describe_fields

pytestmark = pytest.mark.quick

Status = enum.Enum("Status", "OK WRONG_GROUP")


@dataclass
class Reply:
    status: Status = Status.OK
    earlier: Status | None = None
    quoted: "Status" = Status.OK  # noqa: UP037
    ticket: tuple[str, int] = ("", 0)
    count: int = 0


def test_enums_have_their_names_and_tuples_their_parentheses():
    reply = Reply(Status.WRONG_GROUP, Status.OK, Status.WRONG_GROUP, ("a", 1), 2)
    fields = as_declared(labgob.decode_plain(labgob.encode(reply)), Reply)
    assert describe_fields(fields) == (
        "status=Status.WRONG_GROUP, earlier=Status.OK, quoted=Status.WRONG_GROUP, ticket=('a', 1), count=2"
    )
