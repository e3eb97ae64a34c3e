"""The methods and fields of the paper's messages (Figures 2 and 13) in a solution's classes.

`names` recognises them by their spelling, `fields` reads them from encoded messages, and `decoded` from decoded ones.
A `Vocabulary` has the fields of all messages of a trial, including those that `recognition` has identified by
their values.
"""

from labrun.labs.lab2.model.message_fields.decoded import field_of, may_be_prevote, number_of
from labrun.labs.lab2.model.message_fields.fields import Fields, Message
from labrun.labs.lab2.model.message_fields.names import FIGURE, METHODS, SPELT, UNUSED_FIELDS, is_prevote, kind_of
from labrun.labs.lab2.model.message_fields.vocabulary import Method, Recognised, Vocabulary, likely_kind

__all__ = [
    "FIGURE",
    "METHODS",
    "SPELT",
    "UNUSED_FIELDS",
    "Fields",
    "Message",
    "Method",
    "Recognised",
    "Vocabulary",
    "field_of",
    "is_prevote",
    "kind_of",
    "likely_kind",
    "may_be_prevote",
    "number_of",
]
