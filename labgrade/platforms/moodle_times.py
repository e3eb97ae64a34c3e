"""The times (`strftimedaydatetime`) and durations in Moodle's worksheet, which it writes in the user's language."""

import functools
import re
from datetime import datetime

from labgrade.base.dates import read_day_in_words
from labgrade.base.delay import DAY, HOUR, UNKNOWN_DELAY, Delay
from labgrade.base.spelling import letters

UNITS = {
    DAY: "day days dag dagen dagar jour jours tag tage tagen giorno giorni dia dias 日",
    HOUR: "hour hours uur uren heure heures h stunde stunden ora ore hora horas timme timmar 時間",
    1: "min mins minute minutes minuut minuten minuto minuti minutos minut minuter 分",
    0: "s sec secs second seconds seconde seconden secondes sek sekunde sekunden secondo secondi seg segs segundo "
    "segundos sekund sekunder 秒",
}
"""The names of each unit of a duration, by its whole minutes."""
MINUTES_OF_UNIT = {letters(name): minutes for minutes, names in UNITS.items() for name in names.split()}
AMOUNT = re.compile(r"(\d+)\s*(日|時間|分|秒|[^\W\d]*)")  # Japanese has no space before the next word

TIME = re.compile(r"(?:.*: )?(?P<day>.+?)(?P<hour>\d\d?)[:.](?P<minute>\d\d)(?: ?(?P<meridiem>[ap])\.? ?m\.?)?", re.I)
# A word before the day and another word for the month, or in Japanese parentheses after the day
WEEKDAY = re.compile(r"[^\W\d]\D* \d\d?\S* (de )?[^\W\d]|[^\W\d]+, [^\W\d]|.*\(")


@functools.cache
def read_time(cell: str) -> datetime | None:
    """Read "Montag, 21. Dezember 2026, 10:05", also after a label. Return None without a time in a known language."""
    found = TIME.fullmatch(" ".join(cell.split()))
    day = read_day_in_words(found["day"]) if found else None
    if not (found and day):
        return None
    hour = int(found["hour"])
    if found["meridiem"]:
        hour = hour % 12 + (12 if found["meridiem"].lower() == "p" else 0)
    try:
        return datetime(day.year, day.month, day.day, hour, int(found["minute"]))
    except ValueError:
        return None


def read_duration(text: str) -> Delay:
    """Read a delay such as "1 day 2 hours late". With an unknown unit, the delay is unknown.

    Moodle writes only the largest unit and the next one, and rounds down (`format_time` in lib/moodlelib.php).
    """
    minutes = 0
    for number, unit in AMOUNT.findall(text):
        if letters(unit) not in MINUTES_OF_UNIT:
            return UNKNOWN_DELAY
        minutes += int(number) * MINUTES_OF_UNIT[letters(unit)]
    if minutes >= DAY:
        return Delay(minutes, minutes + HOUR - 1)
    return Delay.exactly(max(minutes, 1))  # for Moodle, even a second is late


def is_written_by_moodle(cell: str) -> bool:
    """Whether a cell has a time with its weekday, which comes before the date, or in Japanese in parentheses."""
    return read_time(cell) is not None and WEEKDAY.match(" ".join(cell.split())) is not None
