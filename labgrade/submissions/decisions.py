"""The staff's decisions about a submission."""

from __future__ import annotations

from dataclasses import dataclass

from labgrade.base.delay import Delay
from labgrade.platforms.common import Status

NOBODY = ""  # in Decisions.partners: the submitter has left the course


@dataclass(frozen=True, slots=True)
class Decisions:
    """The staff's answers about one submission. They outlast its files, except where a comment says otherwise."""

    late: bool | None = None  # `--late` or `--on-time`; None if the staff has not decided
    assigned: str = ""  # `assign`: the ID, e-mail address or name of its author
    partners: tuple[tuple[str, str], ...] = ()  # `assign`: unclear submitters (Submitter.key), each with a student
    senders: tuple[tuple[str, str], ...] = ()  # `assign`: file names with several readings, each with the chosen sender
    rejected: tuple[str, ...] = ()  # `regrade --file`: keys of versions that lost (labgrade.submissions.last_attempt)
    chosen: tuple[tuple[str, str], ...] = ()  # `regrade --file`, `accept`: main files, each with Submission.digest
    overruled: tuple[str, ...] = ()  # `regrade --file`: Submission.content of the attempts that it has replaced
    replaced_upload: int = 0  # `regrade --file`: Canvas's number for the newest file that was replaced
    late_mark: tuple[int, bool] | None = None  # Canvas's number for a corrected upload, and whether it says LATE
    removed: bool = False  # `remove`; until its files change
    answered_status: Status = ""  # the platform's status that `accept` or `remove` has answered; until its files change
    delay: Delay | None = None  # `--late NAME=HOURS`; until its files change, or a new list has fewer
