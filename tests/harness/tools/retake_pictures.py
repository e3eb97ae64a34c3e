"""Retake the manual's pictures with Chromium, from real runs of the manual's examples.

    python -m tests.harness.tools.retake_pictures [NAME ...]

picture.png shows the failing trial in docs/students.md. class-page.png shows the first grading run in
docs/grading-tutorial.md, which requires Linux and bubblewrap. Afterwards, check that the new pictures still match the
surrounding text.
"""

import argparse
import base64
import math
import os
import re
import shlex
import struct
import subprocess
import sys
import tempfile
import zlib
from collections import Counter
from functools import partial
from pathlib import Path
from typing import NamedTuple

from labgrade.base.paths import DOCS
from labrun import HOME
from support.browser import MISSING, Browser, Page, found
from support.changes import REFERENCE, changed, write_raft
from support.pictures import evaluate

# The gallery's half_the_votes_are_enough, as an edit. The gallery's file is a subclass, so its report would quote the
# correct condition of the reference Raft.
HALF_THE_VOTES = {"if self.votes > len(self.peers) // 2:": "if self.votes >= len(self.peers) // 2:"}
FAILING_TRIAL = "pytest -m 2A -k TestReElection2A --raft myraft.py --sim --seed 1"
SHOWN_TIMES = (1_000_000, 2_500_000)  # us; from the last check that passes until both servers lead term 3
# Width and height in px. The failure's message just fits into one line, and the code stays legible if a page shrinks the
# picture to 800 px. In a lower window, the code would move into the narrow panel at the side.
TRIAL_WINDOW = (980, 860)
CLASS_PAGE_WIDTH = 1100  # px
MIN_COLOUR_DISTANCE = 8  # in RGB; chosen by eye

Colour = tuple[int, int, int]

# A function that lets Chromium decode a PNG. It takes base64, and returns the width and the RGBA bytes in base64.
DECODE_PNG = """async (png) => {
  const image = await createImageBitmap(new Blob([Uint8Array.from(atob(png), (c) => c.charCodeAt(0))]));
  const context = new OffscreenCanvas(image.width, image.height).getContext("2d");
  context.drawImage(image, 0, 0);
  const { data } = context.getImageData(0, 0, image.width, image.height);
  return [image.width, btoa(Array.from(data, (byte) => String.fromCharCode(byte)).join(""))];
}"""


class TutorialCommand(NamedTuple):
    documented_output: str
    output: str
    class_page: Path  # a copy from the time after this command


def run_tutorial(folder: Path) -> list[TutorialCommand]:
    """Run the grading tutorial in an empty folder. Return the commands whose output the tutorial shows."""
    clone = folder / "clone"
    clone.mkdir()
    (clone / "tests").symlink_to(HOME / "tests")
    script = [f'labgrade() {{ {shlex.quote(sys.executable)} -P -m labgrade "$@"; }}']
    documented = []
    tutorial = (DOCS / "grading-tutorial.md").read_text("utf-8")
    for language, block in re.findall(r"(?sm)^```(sh|console)\n(.*?)^```", tutorial):
        if language == "sh":
            script.append(block)
        else:
            command, _, output = block.removeprefix("$ ").partition("\n")
            number = len(documented)
            script += [f"{command} > ../output{number}", f"cp grades/index.html ../index{number}.html"]
            documented.append(output)
    subprocess.run(["sh", "-ec", "\n".join(script)], cwd=clone, check=True)
    return [
        TutorialCommand(output, (folder / f"output{number}").read_text(), folder / f"index{number}.html")
        for number, output in enumerate(documented)
    ]


def open_failing_trial(browser: Browser, folder: Path) -> Page:
    """Run the failing trial in an empty folder, and open its picture at the time of the mistake."""
    write_raft(folder, changed(REFERENCE, HALF_THE_VOTES))
    command = [sys.executable, "-m", *shlex.split(FAILING_TRIAL), "--picture"]
    environment = os.environ | {"BROWSER": "true"}  # a program that does nothing, in place of the user's browser
    run = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    pictures = list(folder.rglob("*.html"))
    if run.returncode != 1 or len(pictures) != 1:
        raise RuntimeError(f"`{FAILING_TRIAL}` must fail and write one picture:\n{run.stdout}{run.stderr}")
    page = browser.open(pictures[0], *TRIAL_WINDOW)
    evaluate(page, f"picture.showTimes{SHOWN_TIMES}")
    return page


def open_class_page(browser: Browser, folder: Path) -> Page:
    """Grade the tutorial's class in an empty folder, and open its page in a window as high as the page."""
    page = browser.open(run_tutorial(folder)[0].class_page, CLASS_PAGE_WIDTH, height=1, says=False)
    page.resize(CLASS_PAGE_WIDTH, page.value("document.documentElement.scrollHeight"))
    return page


def choose_palette(pixels: list[Colour]) -> list[Colour]:
    """Return up to 256 common colours. Similar ones count as one, or the greys of letters would fill the palette."""
    palette: list[Colour] = []
    for colour, _ in Counter(pixels).most_common():
        if len(palette) < 256 and all(math.dist(colour, other) >= MIN_COLOUR_DISTANCE for other in palette):
            palette.append(colour)
    return palette


def reduce_colours(png: bytes, page: Page) -> bytes:
    """Return a screenshot as a PNG with a palette, which has less than half the size. Any page can decode it."""
    width, rgba = page.value(f"({DECODE_PNG})('{base64.b64encode(png).decode()}')")
    pixels = list(struct.iter_unpack("BBBx", base64.b64decode(rgba)))
    palette = choose_palette(pixels)
    nearest = {colour: palette.index(min(palette, key=partial(math.dist, colour))) for colour in set(pixels)}
    indices = bytes(nearest[pixel] for pixel in pixels)
    rows = [b"\0" + indices[start : start + width] for start in range(0, len(indices), width)]  # 0: no filter
    chunks = [
        b"IHDR" + struct.pack(">IIBBxxx", width, len(rows), 8, 3),  # 8 bits for a pixel; colour type 3 has a palette
        b"PLTE" + b"".join(map(bytes, palette)),
        b"IDAT" + zlib.compress(b"".join(rows), 9),
        b"IEND",
    ]
    framed = (struct.pack(">I", len(chunk) - 4) + chunk + struct.pack(">I", zlib.crc32(chunk)) for chunk in chunks)
    return b"\x89PNG\r\n\x1a\n" + b"".join(framed)


PICTURES = {"picture.png": open_failing_trial, "class-page.png": open_class_page}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"{' or '.join(PICTURES)} (default: both)")
    parser.add_argument("--out", type=Path, default=DOCS, metavar="FOLDER", help="output folder (default: docs)")
    options = parser.parse_args()
    if unknown := set(options.names) - PICTURES.keys():
        parser.error(f"the manual has no picture {min(unknown)}; write {' or '.join(PICTURES)}")
    if found() is None:
        sys.exit(MISSING)
    options.out.mkdir(parents=True, exist_ok=True)
    with Browser.start("--disable-lcd-text") as browser:  # letters get grey edges, and so need fewer colours
        for name in options.names or PICTURES:
            file = options.out / name
            with tempfile.TemporaryDirectory() as folder:
                page = PICTURES[name](browser, Path(folder))
                page.picture(file)
                file.write_bytes(reduce_colours(file.read_bytes(), page))
            print(f"{file}: {file.stat().st_size / 1000:.0f} kB", flush=True)


if __name__ == "__main__":
    main()
