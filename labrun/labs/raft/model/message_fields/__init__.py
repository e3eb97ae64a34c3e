"""The methods and fields of the paper's messages (Figures 2 and 13) in a solution's classes.

`names` recognises them by their spelling, and `fields` reads them from encoded messages. A `Vocabulary` has the fields
of all messages of a trial, including those that `recognition` has identified by their values, and the `conventions`
that `learning` has found. The docstring of `recognition` explains how these stages work together.
"""

from labrun.labs.raft.model.message_fields.conventions import AS_IN_THE_PAPER, Conventions, Numbering
from labrun.labs.raft.model.message_fields.fields import ANSWERS, Fields, RaftMessage, StatusField
from labrun.labs.raft.model.message_fields.names import FIGURE, METHODS, SPELT, UNUSED_FIELDS, is_prevote, kind_of
from labrun.labs.raft.model.message_fields.vocabulary import Method, Recognised, Vocabulary, likely_kind

__all__ = [
    "ANSWERS",
    "AS_IN_THE_PAPER",
    "FIGURE",
    "METHODS",
    "SPELT",
    "UNUSED_FIELDS",
    "Conventions",
    "Fields",
    "Method",
    "Numbering",
    "RaftMessage",
    "Recognised",
    "StatusField",
    "Vocabulary",
    "is_prevote",
    "kind_of",
    "likely_kind",
]
