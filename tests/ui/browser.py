"""Headless Chromium (Debian's) driven by Playwright, for tests of the page at /ui."""

import pathlib
import shutil
import subprocess
import sys
import time

from tests.lib import cluster

HERE = pathlib.Path(__file__).resolve().parent
CHROMIUM = ("chromium", "chromium-browser", "google-chrome")
WAIT_MS = 15000  # for what is not measured; two cores may be busy
POLL_MS = 20


def find():
    """The path of the browser, after Playwright has been made importable. Ends the test as skipped without either."""
    path = next((found for name in CHROMIUM if (found := shutil.which(name))), None)
    if path is None:
        print("Chromium is not there, which leaves these tests out")
        sys.exit(cluster.SKIPPED)
    done = subprocess.run([HERE.parent / "lib/pip_install", sys.executable, "playwright", "playwright==1.66.1"],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        print(f"Playwright is not there, which leaves these tests out: {done.stderr.strip()}")
        sys.exit(cluster.SKIPPED)
    sys.path.insert(0, done.stdout.strip())
    return path


class Page:
    """A page of /ui in a context of its own, and all that the browser complained about or asked for. `port` may also be an
    address or an origin."""

    def __init__(self, browser, port, path="/ui", **context):
        self.context = browser.new_context(viewport={"width": 1280, "height": 900}, **context)
        self.context.set_default_timeout(WAIT_MS)
        self.page = self.context.new_page()
        self.errors, self.requests = [], []
        self.page.on("console", self._on_console)
        self.page.on("pageerror", lambda error: self.errors.append(str(error)))
        self.exceptions = []
        self.page.on("pageerror", lambda error: self.exceptions.append(str(error)))
        self.page.on("request", lambda request: self.requests.append(request.url))
        self.origin = f"http://127.0.0.1:{port}" if isinstance(port, int) else port if "://" in port else f"http://{port}"
        self.answer = self.page.goto(f"{self.origin}{path}")

    def _on_console(self, message):
        if message.type in ("error", "warning"):
            self.errors.append(f"{message.text} {message.location}")

    def text(self, selector):
        return self.page.locator(selector).inner_text()

    def texts(self, selector: str) -> list[str]:
        return self.page.locator(selector).all_text_contents()

    def wait(self, expression, arg=None, timeout_ms=WAIT_MS):
        """Until the JavaScript is true. Not by wait_for_function, which evaluates in the page: its policy forbids that."""
        deadline = time.monotonic() + timeout_ms / 1000
        while not self.page.evaluate(expression, arg):
            if time.monotonic() > deadline:
                raise TimeoutError(f"waited {timeout_ms} ms for {expression} with {arg}. The page says:\n{self.text('body')[:1500]}")
            self.page.wait_for_timeout(POLL_MS)

    def wait_for_text(self, selector, text, timeout_ms=WAIT_MS):
        """Until the element's text is exactly `text`."""
        self.wait("([s, t]) => document.querySelector(s)?.textContent === t", [selector, text], timeout_ms)

    def wait_for_part(self, selector: str, text: str) -> None:
        self.wait("([s, t]) => document.querySelector(s)?.textContent.includes(t)", [selector, text])

    def go(self, view: str) -> None:
        self.page.click(f"nav a[href$='/ui/{view}']")

    def sign_in(self, user: str, password: str) -> None:
        if self.page.input_value("#user") != user:
            self.page.fill("#user", user)
        self.page.fill("#password", password)
        self.page.press("#password", "Enter")
        self.wait_for_text("#who", f"Signed in as {user}")

    def sign_out(self) -> None:
        with self.page.expect_navigation():
            self.page.click("#sign-out")

    def overflowing_on_a_phone(self) -> list[str]:
        """Narrows the window, and returns the tags of the elements that then scroll sideways."""
        self.page.set_viewport_size({"width": 390, "height": 844})
        return self.page.evaluate("[...document.querySelectorAll('html, nav, section, .scroll')]"
                                  ".filter(node => node.scrollWidth > node.clientWidth).map(node => node.tagName)")

    def focused(self):
        """The id of what has the focus, else its text."""
        return self.page.evaluate("document.activeElement.id || document.activeElement.textContent")

    def close(self):
        self.context.close()
