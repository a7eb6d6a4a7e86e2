# SPDX-License-Identifier: Apache-2.0
"""A page of a real Chromium, with the methods of playwright's Page: `page.goto(url)`, `page.click("#lock")`."""
import functools
import json
import subprocess

import node


class Page:
    def __init__(self, prefix: list[str] = (), flags: list[str] = ()):
        self.complaints: list[str] = []  # errors and warnings of its console, and what was thrown
        self.urls: list[str] = []        # all that it has asked for
        self._driver = subprocess.Popen([*prefix, "node", node.install("chromium") / "drive.js", *flags], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def __enter__(self) -> "Page":
        return self

    def __exit__(self, *_) -> None:
        self._driver.communicate(timeout=120)

    def __getattr__(self, method: str):
        return functools.partial(self._call, method)

    def _call(self, *words: object):
        print(json.dumps(words), file=self._driver.stdin, flush=True)
        result = json.loads(self._driver.stdout.readline())
        self.complaints += result["complaints"]
        self.urls += result["urls"]
        assert "error" not in result, (result["error"], self.complaints)
        return result.get("value")
