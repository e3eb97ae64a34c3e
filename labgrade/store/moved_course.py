"""Find the course's own files after they were moved or copied together with the grades folder."""

from __future__ import annotations

import base64
import contextlib
import json
import os
from dataclasses import replace
from pathlib import Path

from labgrade.base.policy import Grading


def follow_move(grading: Grading, out: Path, former_out: str) -> Grading:
    """Return stored settings with today's paths. `former_out` was the path of `out`; "" if it was not stored."""
    former_out = former_out or _infer_former_path(out)

    def moved(path: str) -> str:
        if not path:
            return ""
        candidate = os.path.abspath(out / os.path.relpath(path, former_out))
        return candidate if os.path.exists(candidate) else path  # otherwise the grades folder has moved alone

    return replace(
        grading,
        tests=list(map(moved, grading.tests)),
        lab=moved(grading.lab),
        solutions={key: moved(path) for key, path in grading.solutions.items()},
        broken=moved(grading.broken),
    )


def _infer_former_path(out: Path) -> str:
    """Earlier releases stored each submission's absolute path, and its path from the folder. Together these tell."""
    today = os.path.abspath(out)
    for file in sorted(out.glob("*/submission.json")):
        with contextlib.suppress(ValueError, KeyError, TypeError):
            fields = json.loads(file.read_bytes())
            path, from_out = (os.fsdecode(base64.b64decode(fields[key])) for key in ("path", "from_out"))
            way_back = os.path.relpath(today, os.path.join(today, from_out))
            former_out = os.path.abspath(os.path.join(path, way_back))
            if former_out != today:
                return former_out
    return today
