"""The picture of a trial: one HTML file that works in any browser, without a network.

    write(path, page(journal.lines(test="TestReElection2A", message="expected one leader, got none: ...", ...)))

It needs only the lines of a journal and their header, so it can also be created from a journal file. With the trial's
recording (labwatch.state), it also shows the servers' fields and logs at any time. The logs of a walk's stand-ins
for Raft come from the journal.

Guarantees:

- The page loads no other file. Its Content-Security-Policy allows only its own script and style sheet, by hash.
- The data of the trial is stored as compressed JSON in base64, and is shown as text. So it cannot end the script
  element or become markup.
- A page has at most 70 KB plus MAX_DATA characters for the trial. It shows only the end of a longer trial, and says so.
  The changes of fields take at most MAX_FIELDS of these characters.
- `ours` creates a new page from the data of another page. So graders need not trust a page from a submission's process.
- A page opens on the operations that conflict, or else on the events of the likely cause. Without any, it opens at the
  first broken rule of the paper, or else at the failure, and shows the two elections before it and the check that
  failed; otherwise it shows the whole trial. An address with a fragment opens the view that it describes.
- That view includes the heartbeats, held messages and stalls behind the likely cause (cause.js).
- Each of several groups is folded into one lane, except the groups of the failure, of its first cause, and of the
  server that has answered the operation in question.

The lab's Narrator (labwatch.views.narrator) supplies roles, logs and the words for messages. The page consists of
picture.html and loader.js, and compressed, of picture.css and the joined SCRIPTS. There is no build step.
"""

import base64
import hashlib
import html
import re
import zlib
from collections.abc import Callable, Iterable, Sequence
from functools import cache
from importlib.resources import files
from pathlib import Path
from typing import Any

import msgspec

from labwatch.journal import Event, Journal
from labwatch.picture.data import DrawnCall, Mark, PictureData
from labwatch.picture.disturbances import detentions_of
from labwatch.picture.field_data import field_data
from labwatch.picture.header import Head, read_head
from labwatch.picture.operations import operations_data
from labwatch.picture.stand_in_logs import StandInLogs
from labwatch.state.recording import Recording
from labwatch.stored_journal import decode_line, read_events
from labwatch.views.narrator import LogLayout, Narrator
lazy from labrun.run.tools import narrator_of

SCRIPTS = (
    "model.js",
    "draw.js",
    "disturbances.js",
    "cause.js",
    "groups.js",
    "tracks.js",
    "operations.js",
    "ways.js",
    "checks.js",
    "panel.js",
    "fields.js",
    "logs.js",
    "picture.js",
    "address.js",
    "controls.js",
)
MORE_POLICY = "base-uri 'none'; form-action 'none'"  # not covered by default-src
MODES = {"real": "real threads", "virtual": "virtual time", "isolated": "isolated processes"}
MAX_DATA = 1_900_000  # characters of compressed data
MAX_FIELDS = 900_000  # characters of compressed data
MAX_PAGE = 2_000_000  # bytes of a page
MAX_TRIAL = 50_000_000  # bytes of data, unpacked
DATA = re.compile('<script id="data"[^>]*>([A-Za-z0-9+/=]*)</script>')


def page(lines: Iterable[str], recording: Recording | None = None, narrator: type[Narrator[Any]] | None = None) -> str:
    """Return the page for a journal, given by its lines (labwatch.Journal.lines, or a journal file).

    Without the lab's `narrator`, the journal's header decides how messages and roles are described.
    """
    first, *others = [line for line in map(decode_line, lines) if line is not None] or [None]
    head = read_head(first)
    if narrator is None:
        narrator = narrator_of(head.protocol)
    return _page(head, read_events(others, head.unsent), recording, narrator)


def page_of_trial(
    journal: Journal,
    header: dict[str, Any],
    recording: Recording | None,
    narrator: type[Narrator[Any]],
    reword_float: Callable[[str], str] = str,
) -> str:
    """Return the page for a trial of this process. Its events need no conversion, and its long messages are whole.

    `reword_float` gets the text of each float in the servers' fields, which may be the reading of a simulated clock.
    """
    events = journal.events
    return _page(read_head(decode_line(journal.first_line(events, header))), events, recording, narrator, reword_float)


def _page(
    head: Head,
    events: Sequence[Event],
    recording: Recording | None,
    narrator: type[Narrator[Any]],
    reword_float: Callable[[str], str] = str,
) -> str:
    left_out = 0
    trial = PictureData(head, events, narrator)
    logs = StandInLogs(events, [group.numbers for group in trial.groups])
    if logs.changes:
        fields = _encoded_fields(logs.added_to(recording), trial, reword_float, logs.layout)
    else:
        fields = _encoded_fields(recording, trial, reword_float)
    while True:
        data = _packed(trial, left_out, fields)
        if len(data) <= MAX_DATA or left_out == len(events):
            return _filled(head.test, data)
        left_out = (left_out + len(events) + 1) // 2
        trial = PictureData(head, events[left_out:], narrator)


def ours(page: str, title: str) -> str:
    """Return a new page with the data of an untrusted page, which another process has created.

    Raises ValueError if the page has no data, or too much for a browser.
    """
    found = DATA.search(page)
    if found is None:
        raise ValueError("this file is not a picture")
    try:
        inflate = zlib.decompressobj()
        inflate.decompress(base64.b64decode(found[1]), MAX_TRIAL)
    except zlib.error as e:
        raise ValueError(f"the data of this picture cannot be read: {e}") from None
    if not inflate.eof:
        raise ValueError("the picture's data is too large or incomplete")
    return _filled(title, found[1])


def write(path: Path, page: str) -> None:
    """Write a page, and create its folder if necessary. Raises OSError."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(page, encoding="utf-8")


def _encoded_fields(
    recording: Recording | None, trial: PictureData, reword_float: Callable[[str], str], log: LogLayout | None = None
) -> bytes:
    """Return the last changes of fields that fit into MAX_FIELDS, as JSON."""
    most = len(recording.changes) if recording else 0
    while recording and most:
        fields = msgspec.json.encode(field_data(recording, trial, most, log, reword_float))
        size = len(fields) if len(fields) < MAX_FIELDS // 2 else len(_compressed(fields))
        if size <= MAX_FIELDS:
            return fields
        most = min(most // 2, most * MAX_FIELDS // size)
    return b"null"


def _packed(trial: PictureData, left_out: int, fields: bytes) -> str:
    head, alarms = trial.head, trial.alarms
    values: dict[bytes, int] = {}  # by encoded value: its place in the page's list of distinct values
    texts: dict[bytes, int] = {}
    data = {name: getattr(head, name) for name in HEAD} | {name: getattr(trial, name) for name in TRIAL}
    data |= {
        "how": MODES.get(head.mode, head.mode),
        "left_out": head.dropped + left_out,
        "failed": next((alarm.time for alarm in alarms if alarm.kind == "failure"), None),
        # Whether the lab's test has passed, though not the trial. A scenario is no test of the lab.
        "passed": head.cause in ("paper", "race") and trial.failed is None and not head.scenario,
        "alarms": alarms,
        "excerpts": head.excerpts,
        "cause_period": trial.cause_period,
        "first_cause": trial.first_cause,
        "detentions": list(detentions_of(trial.narration.calls.values(), trial.end)),
        "protocol": trial.protocol,
        "servers": trial.servers + trial.has_clients,  # the lanes
        "has_clients": trial.has_clients,
        **trial.roles_and_elections,
        **trial.reachability.data(trial.end),
        **operations_data(trial),
        "marks": _columns(Mark, trial.marks, {"text": texts}),
        "messages": _columns(
            DrawnCall,
            trial.messages,
            dict.fromkeys(("sender", "method", "label", "fate", "answer"), texts) | {"args": values, "reply": values},
        ),
        "history": trial.history,
        "tracks": trial.tracks,
        "fields": msgspec.Raw(fields),
        "texts": list(map(msgspec.Raw, texts)),
        "values": list(map(msgspec.Raw, values)),
    }
    return _compressed(msgspec.json.encode(data))


# The fields of the journal's header and of the trial that the page gets unchanged.
HEAD = ("test", "message", "seed", "solution", "repeat", "recorded_facts", "causes", "unsent", "interrupted", "walk")
TRIAL = ("threads", "stuck", "idle", "begin", "end", "network", "story", "checks", "snapshots", "groups", "stalls")


def _columns(
    kind: type[msgspec.Struct], rows: Iterable[Any], tables: dict[str, dict[bytes, int]]
) -> dict[str, list[Any]]:
    """Return a list of values for each field. For a field with a table, the list has their places in the table."""
    columns: dict[str, list[Any]] = {}
    for name in kind.__struct_fields__:
        values = [getattr(row, name) for row in rows]
        if name in tables:
            table = tables[name]
            values = [table.setdefault(msgspec.json.encode(value), len(table)) for value in values]
        columns[name] = values
    return columns


def _filled(title: str, data: str) -> str:
    """Return the page: picture.html, with a part in place of each `{{name}}`."""
    parts = _shared_parts() | {"title": html.escape(title), "data": data}
    return re.sub("{{(.*?)}}", lambda name: parts[name[1]], _read("picture.html"))


@cache
def sources() -> tuple[str, str]:
    """Return the hashes of a picture's scripts and style sheet, for the Content-Security-Policy of a page around it."""
    scripts = f"{source_hash(_read('loader.js'))} {source_hash(_script())}"
    return scripts, source_hash(_style())


def _read(*names: str) -> str:
    return "".join(files("labwatch.picture").joinpath(name).read_text(encoding="utf-8") for name in names)


def _script() -> str:
    """Return the SCRIPTS without indentation and comments. No string in them spans lines or contains " // "."""
    return re.sub("(?m)^ *(//.*)?| // .*", "", _read(*SCRIPTS))


def _style() -> str:
    return re.sub("(?<=[{};,])\n *", "", _read("picture.css"))


@cache
def _shared_parts() -> dict[str, str]:
    """Return the parts that are the same in all pages."""
    scripts, styles = sources()
    policy = f"default-src 'none'; script-src {scripts}; style-src {styles}; {MORE_POLICY}"
    style, packed = _compressed(_style().encode()), _compressed(_script().encode())
    return {"policy": policy, "style": style, "packed": packed, "loader": _read("loader.js")}


def _compressed(data: bytes) -> str:
    return base64.b64encode(zlib.compress(data)).decode()


def source_hash(text: str) -> str:
    """Return the hash of a script or a style sheet, for a Content-Security-Policy."""
    return f"'sha256-{base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()}'"
