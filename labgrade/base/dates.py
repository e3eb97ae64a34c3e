"""Read the dates that the staff writes: the policy's `due`, and the cells of a class list.

2026-12-04                           the end of that day
2026-12-04 23:59 America/New_York
12/31/2026 11:59 PM GMT-5
31 Dec 2026, 23:59                   a day in words is first rewritten with digits
"""

import contextlib
import functools
import re
from collections.abc import Iterable, Mapping
from datetime import date, datetime, timedelta, timezone, tzinfo
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError, available_timezones

lazy import dateparser  # importing it takes long, and the autograder does without it

_DAY = r"(?P<first>\d+)(?P<separator>[-./])(?P<second>\d+)(?P=separator)(?P<third>\d+)"
_TIME = r"[ T,]+(?P<hour>\d+):(?P<minute>\d\d)(?::(?P<seconds>\d*)[\d.]*)?(?: ?(?P<meridiem>[AP])\.?M\b\.?)?"
# After a time, the space before an offset is optional. After a day alone, "+2" is no offset: it may mean two days.
_BEFORE_OFFSET = r"(?(hour) ?| (?![-+]\d\d?$))"
_OFFSET = r"(?:GMT|UTC|Z|(?=[-+]))(?:(?P<sign>[-+])(?P<hours>\d\d?):?(?P<minutes>\d\d)?)?"  # "UTC", "GMT+1", "-05:00"
_ZONE_NAME = r" (?P<zone_name>[A-Z]+(?:/[\w+-]+)+)"  # it needs its slash, because "EST" would mean winter time all year
DATE = re.compile(f"{_DAY}(?:{_TIME})?(?:(?P<offset>{_BEFORE_OFFSET}{_OFFSET})|{_ZONE_NAME})?", re.IGNORECASE)
END_OF_DAY = (23, 59)
DAY_IN_WORDS = re.compile(r"(?P<day>.*?\d{4}(?:年.*?日)?)(?:,? (?:at |um )?(?P<rest>.+))?")
LANGUAGES = ["en", "de", "es", "fr", "it", "ja", "nl", "pt", "sv"]  # those in which the grader reads Moodle's worksheet
FIRST_ZONE, LAST_ZONE = timezone(timedelta(hours=14)), timezone(timedelta(hours=-12))  # in which a day begins
NO_SUCH_OFFSET = "there is no such offset from UTC"

SPREADSHEET_ORDERS = {".": False}
"""By separator: whether the month comes first. With dots, as in 4.12.2026, a spreadsheet never puts it first."""


class AmbiguousDateError(ValueError):
    """A date has several readings, and nothing chooses between them."""

    def __init__(self, reason: str, days: Iterable[date]) -> None:
        super().__init__(reason)
        self.days = sorted(days)


class Dates:
    """Reads the dates of one table.

    All its `cells` together may tell whether 01/02/2026 is in January or February. Otherwise the `usual_orders` may.
    """

    def __init__(self, cells: Iterable[str] = (), usual_orders: Mapping[str, bool] = SPREADSHEET_ORDERS) -> None:
        orders: dict[str, set[bool]] = {}  # by separator: whether the month comes first in the dates that show it
        for found in filter(None, map(DATE.fullmatch, cells)):
            first, second = int(found["first"]), int(found["second"])
            if first <= 31 and max(first, second) > 12:
                orders.setdefault(found["separator"], set()).add(second > 12)
        self._orders = {separator: {order} for separator, order in usual_orders.items()} | orders

    def read(self, text: str, default: tuple[int, int] = END_OF_DAY) -> datetime:
        """Return the time in a text, without its seconds, and with its zone if it has one.

        `default` is the time of day for a date alone. Raises ValueError with the reason, also if in doubt.
        """
        text = _with_digits(text)
        found = DATE.fullmatch(text)
        if not found:
            beginning = DATE.match(text)
            if beginning:
                rest = text[beginning.end() :].strip()
                raise ValueError(f"{rest!r} is no time of day, and no time zone such as America/New_York")
            raise ValueError("it is not a date with its day, month and year")
        day = self._choose_day(found)
        hour, minute = _time_of_day(found) if found["hour"] else default
        named_zone = zone_called(found["zone_name"]) if found["zone_name"] else None
        return datetime(day.year, day.month, day.day, hour, minute, tzinfo=named_zone or _offset(found))

    def _choose_day(self, found: re.Match[str]) -> date:
        days = self._possible_days(found)
        if not days:
            raise ValueError("there is no such day")
        if len(days) == 1 and not _has_short_year(found):
            return days.pop()
        if _has_short_year(found):
            raise AmbiguousDateError("its year needs four digits", days)
        raise AmbiguousDateError("nothing shows whether the day or the month comes first", days)

    def _possible_days(self, found: re.Match[str]) -> set[date]:
        first, second, third = (int(found[name]) for name in ("first", "second", "third"))
        if first > 31:
            readings = [(first, second, third)]
        else:
            year = third
            readings = []
            if _has_short_year(found):
                year += 2000
                readings.append((2000 + first, second, third))
            for is_month_first in self._orders.get(found["separator"], (True, False)):
                readings.append((year, first, second) if is_month_first else (year, second, first))
        days = set()
        for reading in readings:
            with contextlib.suppress(ValueError, OverflowError):
                days.add(date(*reading))
        return days


@functools.cache
def read_day_in_words(text: str) -> date | None:
    """Read a day such as "7 Dec 2026". Return None for any other text, also for one in digits alone."""
    numbers = re.findall(r"\d+", text)  # a third one may be the month, whose place dateparser would guess
    expected_numbers = 3 if "年" in text else 2  # in "2026年12月7日", the month is a number, too
    has_year = any(re.fullmatch(r"20\d\d", each) for each in numbers)
    if len(numbers) != expected_numbers or not has_year:
        return None

    time = dateparser.parse(text, languages=LANGUAGES, settings={"STRICT_PARSING": True, "PARSERS": ["absolute-time"]})
    if time is None:
        return None
    is_more_than_a_day = time.tzinfo or time.hour
    return None if is_more_than_a_day else time.date()


def _with_digits(text: str) -> str:
    """Replace a day in words at the beginning of a text. dateparser gets no time of day: it guesses at zones."""
    found = DAY_IN_WORDS.fullmatch(text)
    day = read_day_in_words(found["day"]) if found and not DATE.match(text) else None
    return f"{day} {found['rest'] or ''}".strip() if found and day else text


def read_due(text: str) -> datetime:
    """Read the policy's deadline. It applies to the whole class, so it must be certain by itself. Raises ValueError."""
    time = Dates(usual_orders={}).read(text)
    offset = time.utcoffset()
    if offset is None:
        return time
    if not LAST_ZONE.utcoffset(None) <= offset <= FIRST_ZONE.utcoffset(None):
        raise ValueError(NO_SUCH_OFFSET)
    earlier, later = both_instants(time)
    if earlier != later:
        raise ValueError("the clocks change on that day, and skip or repeat this time")
    return time


def with_day(text: str, day: date) -> str:
    """Replace the day in the text of a date with one that has only one reading."""
    return re.sub(r"^\d+[-./]\d+[-./]\d+", day.isoformat(), text)


def write_date(time: datetime) -> str:
    """Return a text that `Dates` reads as the same time in the same zone. Without a zone's name, it is in ISO 8601."""
    if isinstance(time.tzinfo, ZoneInfo):
        return f"{write_date(time.replace(tzinfo=None))} {time.tzinfo.key}"
    return time.isoformat(" ", "minutes")


def both_instants(time: datetime) -> list[datetime]:
    """Return the two instants that a time may mean, the earlier one first, each with a fixed offset for its zone.

    They differ only in the hour in which the clocks change. Python subtracts two times in the same named zone as if
    the clocks never changed, so all arithmetic needs these offsets.
    """
    instants = []
    for fold in (0, 1):
        offset = time.replace(fold=fold).utcoffset()
        instants.append(time if offset is None else time.replace(tzinfo=timezone(offset)))
    return sorted(instants)


def _has_short_year(found: re.Match[str]) -> bool:
    return int(found["first"]) <= 31 and int(found["third"]) <= 99


def _time_of_day(found: re.Match[str]) -> tuple[int, int]:
    hour = int(found["hour"])
    if hour > 23 or int(found["minute"]) > 59 or int(found["seconds"] or 0) > 60:  # a leap second has the number 60
        raise ValueError("there is no such time of day; a day ends at 23:59")
    if found["meridiem"]:
        is_afternoon = found["meridiem"].upper() == "P"
        possible_hours = range(1, 24) if is_afternoon else range(13)  # "23:59 PM" is redundant, but clear
        if hour not in possible_hours:
            raise ValueError(f"there is no such time of day: the hour {hour} contradicts {found['meridiem'].upper()}M")
        hour %= 12  # 12:05 AM is 00:05
        if is_afternoon:
            hour += 12
    return hour, int(found["minute"])


def _offset(found: re.Match[str]) -> timezone | None:
    if not found["offset"]:
        return None
    hours, minutes = int(found["hours"] or 0), int(found["minutes"] or 0)
    if hours > 23 or minutes > 59:
        raise ValueError(NO_SUCH_OFFSET)
    offset = timedelta(hours=hours, minutes=minutes)
    return timezone(-offset if found["sign"] == "-" else offset)


def zone_called(name: str) -> tzinfo:
    """Return a zone such as Europe/Oslo. Raises ValueError."""
    try:
        return ZoneInfo(name)
    except ZoneInfoNotFoundError, ValueError, OSError:
        if available_timezones():
            raise ValueError(f"there is no time zone {name}") from None
        raise ValueError("this machine has no database of time zones, which `pip install tzdata` adds") from None
