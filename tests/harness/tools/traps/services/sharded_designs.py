"""The designs of sharded.py."""

from . import CLERK_TIMEOUT, QUEUES, SHORT_TIMEOUT, Design

TRAITS = {
    "queues": QUEUES,
    "short-timeout": {**SHORT_TIMEOUT, "CHECKS_EARLY": True, "POLL": 0.05},
    "clerk-timeout": {**CLERK_TIMEOUT, "CHECKS_EARLY": True, "POLL": 0.08},
    "fetched": {"PUSHES": False},
    "pushed": {"PUSHES": True},
    "one-table": {"ONE_TABLE": True},
    "overlapping": {"OVERLAPS": True},
    "calls-all": {"CALLS_ALL": True},
    "offered": {"WAITS_FOR_OFFER": True},
}


def designs(*names: str) -> dict[str, Design]:
    """Return designs of part 4B. Each name lists its TRAITS."""
    return {name: dict(item for trait in name.split("+") for item in TRAITS[trait].items()) for name in names}


MIXED = designs("queues+fetched", "short-timeout+pushed+one-table", "clerk-timeout+fetched+one-table")
PUSHED = designs(
    "queues+pushed+one-table", "short-timeout+pushed+one-table", "clerk-timeout+pushed", "queues+pushed+calls-all"
)
FETCHED = designs("queues+fetched", "short-timeout+fetched", "clerk-timeout+fetched+one-table")
ONE_TABLE = designs("queues+pushed+one-table", "short-timeout+pushed+one-table", "clerk-timeout+fetched+one-table")
OVERLAPPING = designs("queues+fetched+overlapping", "short-timeout+fetched+overlapping")
OFFERED = designs("queues+fetched+offered")
