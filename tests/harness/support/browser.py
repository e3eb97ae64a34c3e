"""A page in headless Chromium, over its DevTools protocol: for tests that look, click and type as a person does.

    with Browser.start() as browser:
        page = browser.open(path)
        page.value("document.title")           # the value of an expression as JSON; a promise is awaited
        page.press("ArrowLeft"), page.click(x, y), page.type("text")
        page.picture(path)                     # a PNG
        page.complaints, page.requests         # errors and console output; requested addresses

The protocol runs over two pipes, a line of JSON and a zero byte each way, so nothing needs to be installed besides the
distribution's package `chromium`, and no port is opened.
"""

import base64
import contextlib
import json
import os
import select
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

PATIENCE = 60.0  # s for an answer
NAMES = ("chromium", "chromium-browser", "google-chrome")
KEYS = {"Enter": 13, "Escape": 27, "Tab": 9, "ArrowLeft": 37, "ArrowUp": 38, "ArrowRight": 39, "ArrowDown": 40}

# Chromium reads from 3 and writes to 4, numbers that the two pipes may have the other way round.
LAUNCH = """
import fcntl, os, sys
theirs, gone = (fcntl.fcntl(int(fd), fcntl.F_DUPFD, 10) for fd in sys.argv[1:3])
os.dup2(theirs, 3)
os.dup2(gone, 4)
os.execvp(sys.argv[3], sys.argv[3:])
"""

TEXT_NODES = """(() => {
  const nodes = [], walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) nodes.push(walker.currentNode);
  return nodes.filter((node) => node.data.trim() && node.parentElement.checkVisibility());
})()"""
# The contrast of each text as WCAG 2 defines it. A canvas blends the backgrounds.
CONTRASTS = f"""(() => {{
  const canvas = new OffscreenCanvas(1, 1).getContext("2d", {{ willReadFrequently: true }});
  const linear = (c) => (c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4);
  const paint = (colour) => {{
    canvas.fillStyle = colour;
    canvas.fillRect(0, 0, 1, 1);
    const [r, g, b] = Array.from(canvas.getImageData(0, 0, 1, 1).data, (c) => linear(c / 255));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
  }};
  const behind = (e) => (e.parentElement && behind(e.parentElement), paint(getComputedStyle(e).backgroundColor));
  const contrast = (e, pseudo) => {{
    const back = behind(e), front = paint(getComputedStyle(e, pseudo)[e instanceof SVGElement ? "fill" : "color"]);
    return Math.max(back / front, front / back);
  }};
  return [
    ...{TEXT_NODES}.map((node) => [contrast(node.parentElement), node.data.slice(0, 40)]),
    ...Array.from(document.querySelectorAll("input"), (e) => [contrast(e, "::placeholder"), e.placeholder]),
  ];
}})()"""

MISSING = f"there is no headless Chromium here: none of {', '.join(NAMES)} on PATH"


def found() -> str | None:
    return next(filter(None, map(shutil.which, NAMES)), None)


class Browser:
    """One process of Chromium."""

    def __init__(self, process: subprocess.Popen[bytes], to: int, come: int) -> None:
        self._process = process
        self._to = to
        self._come = come
        self._rest = b""
        self._number = 0
        self.pages: dict[str, Page] = {}  # by session

    @classmethod
    @contextlib.contextmanager
    def start(cls, *options: str) -> Iterator[Browser]:
        """Start Chromium with a temporary profile. For root, Chromium must run without its sandbox."""
        program = found()
        assert program, MISSING
        theirs, ours = os.pipe()
        come, gone = os.pipe()
        options = (
            *options,
            "--headless=new",
            "--remote-debugging-pipe",
            "--disable-gpu",
            "--hide-scrollbars",
            "--no-first-run",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-extensions",
            "--disable-features=BackForwardCache,ProactivelySwapBrowsingInstance,RenderDocument",  # keep the process
        )
        if os.geteuid() == 0:
            options = (*options, "--no-sandbox")
        with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile:
            launch = [sys.executable, "-c", LAUNCH, str(theirs), str(gone)]
            command = [*launch, program, *options, f"--user-data-dir={profile}"]
            process = subprocess.Popen(command, pass_fds=(theirs, gone), stderr=subprocess.DEVNULL)
            os.close(theirs)
            os.close(gone)
            browser = cls(process, ours, come)
            try:
                yield browser
            finally:
                with contextlib.suppress(OSError, AssertionError):
                    browser.tell("Browser.close")
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(10)
                process.kill()
                process.wait()
                os.close(ours)
                os.close(come)

    def tell(self, method: str, session: str = "", **parameters: Any) -> Any:
        """Send a command and return its result. Raises AssertionError for an error, or if no answer comes."""
        self._number += 1
        message = {"id": self._number, "method": method, "params": parameters}
        if session:
            message["sessionId"] = session
        data = json.dumps(message).encode() + b"\0"
        while data:
            data = data[os.write(self._to, data) :]
        number = self._number
        until = time.monotonic() + PATIENCE
        while True:
            answer = self._next(until)
            if answer.get("id") == number:
                assert "error" not in answer, f"{method}: {answer['error']}"
                return answer["result"]

    def listen(self, seconds: float) -> None:
        """Receive events of the browser for this time."""
        until = time.monotonic() + seconds
        with contextlib.suppress(AssertionError):
            while True:
                self._next(until)

    def _next(self, until: float) -> dict[str, Any]:
        while b"\0" not in self._rest:
            ready, _, _ = select.select([self._come], [], [], max(0.0, until - time.monotonic()))
            assert ready, "the browser does not answer"
            data = os.read(self._come, 1 << 20)
            assert data, "the browser has ended"
            self._rest += data
        line, _, self._rest = self._rest.partition(b"\0")
        answer: dict[str, Any] = json.loads(line)
        if page := self.pages.get(answer.get("sessionId", "")):
            page.told(answer)
        return answer

    def _new_page(self) -> Page:
        target = self.tell("Target.createTarget", url="about:blank")["targetId"]
        session = self.tell("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        page = self.pages[session] = Page(self, session)
        for domain in ("Runtime", "Page", "Network", "Log"):
            page.tell(f"{domain}.enable")
        return page

    def open(
        self,
        path: Path,
        width: int = 1400,
        height: int = 900,
        *,
        dark: bool = False,
        says: bool = True,
        fragment: str = "",
    ) -> Page:
        """Open a file. Wait until its script is ready, or just until it is loaded if `says` is false.

        The file replaces the previous one, because a new page would start another process.
        """
        page = next(iter(self.pages.values()), None) or self._new_page()
        page.value("globalThis.isReplaced = true")
        page.complaints.clear()
        page.requests.clear()
        page.resize(width, height)
        page.tell(
            "Emulation.setEmulatedMedia",
            features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}],
        )
        if fragment:  # the browser would not load the same file again
            page.tell("Page.navigate", url="about:blank")
        page.tell("Page.navigate", url=path.as_uri() + fragment)
        until = time.monotonic() + PATIENCE
        begun = "typeof ready !== 'undefined'" if says else "location.protocol === 'file:'"
        while not page.value(f"!globalThis.isReplaced && document.readyState === 'complete' && {begun}"):
            assert not page.complaints, f"the page does not come up: {page.complaints}"
            assert time.monotonic() < until, "the page does not come up"
            self.listen(0.01)
        page.value("ready.then(() => true)" if says else "true")
        return page


class Page:
    """A page. `complaints` contains errors and console output, `requests` the addresses that the page requested."""

    def __init__(self, browser: Browser, session: str) -> None:
        self._browser = browser
        self._session = session
        self.complaints: list[str] = []
        self.requests: list[str] = []

    def tell(self, method: str, **parameters: Any) -> Any:
        return self._browser.tell(method, self._session, **parameters)

    def told(self, event: dict[str, Any]) -> None:
        """Record an event that the browser reports about this page."""
        parameters = event.get("params", {})
        match event.get("method"):
            case "Runtime.exceptionThrown":
                details = parameters["exceptionDetails"]
                self.complaints.append(details.get("exception", {}).get("description") or details["text"])
            case "Runtime.consoleAPICalled":
                self.complaints.append(
                    f"{parameters['type']}: {[a.get('value', a.get('description')) for a in parameters['args']]}"
                )
            case "Log.entryAdded":
                self.complaints.append(parameters["entry"]["text"])
            case "Network.requestWillBeSent":
                self.requests.append(parameters["request"]["url"])

    def value(self, expression: str) -> Any:
        answer = self.tell("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in answer, answer["exceptionDetails"].get("exception", answer)
        return answer["result"].get("value")

    def resize(self, width: int, height: int) -> None:
        self.tell("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def settle(self) -> None:
        """Wait until the page has been drawn again."""
        self.value("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(() => done(true))))")

    def press(self, key: str, *, shift: bool = False) -> None:
        code = KEYS.get(key, ord(key[0].upper()))
        text = {"text": "\r" if key == "Enter" else key} if len(key) == 1 or key == "Enter" else {}
        self.tell(
            "Input.dispatchKeyEvent", type="keyDown", key=key, windowsVirtualKeyCode=code, modifiers=8 * shift, **text
        )
        self.tell("Input.dispatchKeyEvent", type="keyUp", key=key, windowsVirtualKeyCode=code)
        self.settle()

    def type(self, text: str) -> None:
        self.tell("Input.insertText", text=text)
        self.settle()

    def move(self, x: float, y: float) -> None:
        self.tell("Input.dispatchMouseEvent", type="mouseMoved", x=x, y=y)
        self.settle()

    def click(self, x: float, y: float) -> None:
        for kind in ("mouseMoved", "mousePressed", "mouseReleased"):
            self.tell("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)
        self.settle()

    def click_on(self, selector: str, text: str = "") -> None:
        """Scroll to the first element that matches a selector and contains a text, and click on it."""
        find = f"[...document.querySelectorAll({selector!r})].find((e) => e.textContent.includes({text!r}))"
        self.value(f"{find}.scrollIntoView({{ block: 'nearest' }})")
        self.click(
            *self.value(f"((box) => [box.x + box.width / 2, box.y + box.height / 2])({find}.getClientRects()[0])")
        )

    def picture(self, path: Path) -> None:
        self.settle()
        path.write_bytes(base64.b64decode(self.tell("Page.captureScreenshot", format="png")["data"]))
