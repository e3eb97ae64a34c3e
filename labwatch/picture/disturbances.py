"""The messages that a scenario has held or dropped, for disturbances.js. Times are in microseconds."""

from collections.abc import Iterable, Iterator

import msgspec

from labrpc.harness.observer import Detention
from labwatch.trial_model import Call
from labwatch.views.narrator import microseconds


class DrawnDetention(msgspec.Struct):
    """A request or a reply that a scenario has held or dropped."""

    message: int  # its position among the picture's messages
    is_reply: bool
    how: Detention
    begin: int
    end: int  # when the message goes on, or its Call returns False


def detentions_of(calls: Iterable[Call], end_of_trial: int) -> Iterator[DrawnDetention]:
    for position, call in enumerate(calls):
        for event in call.detained:
            going_on = (call.held_back or call.delivered) if event.is_reply else call.reached
            next_event = going_on or call.lost
            end = microseconds(next_event.time) if next_event else end_of_trial
            yield DrawnDetention(position, event.is_reply, event.how, microseconds(event.time), end)
