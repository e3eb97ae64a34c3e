"""The folders of the staff's solutions."""

from pathlib import Path

SOLUTIONS = Path(__file__).parents[1] / "staff" / "solutions"
