"""The times (`strftimedaydatetime`) and durations in Moodle's worksheet, which it writes in the user's language."""

from __future__ import annotations

import re
from datetime import datetime

from labgrade.base.delay import DAY, HOUR, UNKNOWN_DELAY, Delay
from labgrade.base.spelling import letters

MONTHS = (
    "january januar januari janvier gennaio janeiro enero",
    "february februar februari fevrier febbraio fevereiro febrero",
    "march maart mars marz marzo marco",
    "april avril aprile abril",
    "may mei mai maggio maio mayo maj",
    "june juni juin giugno junho junio",
    "july juli juillet luglio julho julio",
    "august augustus augusti aout agosto",
    "september septembre settembre setembro septiembre",
    "october oktober octobre ottobre outubro octubre",
    "november novembre novembro noviembre",
    "december decembre dezember dicembre dezembro diciembre",
)
"""Each month's names in the languages of moodle_statuses.py, in the form of `letters`."""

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

# "Montag, 21. Dezember 2026, 10:05", or "segunda, 21 de dezembro de 2026 às 10:05"
DAY_FIRST = re.compile(r"(?P<day>\d+)(?:\.|er)? (?:de )?(?P<month>[^\W\d]+)\.? (?:de )?(?P<year>\d{4})")
MONTH_FIRST = re.compile(r"(?P<month>[^\W\d]+) (?P<day>\d+), (?P<year>\d{4})")  # in the United States
YEAR_FIRST = re.compile(r"(?P<year>\d{4})年 ?(?P<month>\d+)月 ?(?P<day>\d+)日")
TIME_OF_DAY = re.compile(r"(?P<hour>\d+)[:.](?P<minute>\d\d)(?: ?(?P<meridiem>[ap])\.? ?m\.?)?$", re.IGNORECASE)


def read_time(cell: str) -> datetime | None:
    """Return the time in a cell, or None if it has none in a known language."""
    text = " ".join(cell.split())
    date = DAY_FIRST.search(text) or MONTH_FIRST.search(text) or YEAR_FIRST.search(text)
    time = TIME_OF_DAY.search(text)
    if not (date and time):
        return None
    hour = int(time["hour"])
    if time["meridiem"]:
        hour = hour % 12 + (12 if time["meridiem"].lower() == "p" else 0)
    try:
        return datetime(int(date["year"]), _month(date["month"]), int(date["day"]), hour, int(time["minute"]))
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
    text = " ".join(cell.split())
    begins_with_date = DAY_FIRST.match(text) or MONTH_FIRST.match(text) or YEAR_FIRST.match(text)
    return read_time(text) is not None and (not begins_with_date or "(" in text)


def _month(word: str) -> int:
    """Return the number of a month, whose name may be abbreviated. Raises ValueError for an unknown word."""
    if word.isdecimal():
        return int(word)
    (number,) = {n for n, names in enumerate(MONTHS, 1) for name in names.split() if name.startswith(letters(word))}
    return number
