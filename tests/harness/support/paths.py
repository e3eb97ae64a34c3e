"""The folders of the staff's solutions."""

from pathlib import Path

SOLUTIONS = Path(__file__).parents[1] / "staff" / "solutions"
BROKEN = SOLUTIONS / "broken"
STYLES = SOLUTIONS / "styles"
