# SPDX-License-Identifier: Apache-2.0
"""The database behind the service `shop`. At most one region takes writes, and each commit enters the history."""
import functools
import threading
import time

from history import History
from origin import Origin, plain

SERVICE = "shop"


class Database:
    def __init__(self, origins: dict[str, Origin], history: History):
        self.primary: str | None = next(iter(origins))
        self.loses_responses = False  # half of them, after the commit
        self._history, self._lock = history, threading.Lock()
        for region, origin in origins.items():
            origin.answers |= {"/primary": functools.partial(self._report_role, region),
                               "/write": functools.partial(self._write, region)}

    def promote(self, region: str | None) -> None:
        with self._lock:
            self.primary = region

    def _report_role(self, region: str, _seen, peer) -> None:
        peer.sock.sendall(plain("", "200 OK" if region == self.primary else "503 Service Unavailable"))

    def _write(self, region: str, seen, peer) -> None:
        body, id_ = peer.body(seen.headers), int(seen.header("X-Id"))
        is_answered = not (self.loses_responses and id_ % 2)
        with self._lock:
            if region != self.primary:
                return peer.sock.sendall(plain("read-only\n", "503 Service Unavailable", Meridian_Read_Only="true"))
            self._history.add("commit", region=region, id=id_, digest=hash(body), is_answered=is_answered)
        if not is_answered:
            raise EOFError
        time.sleep(0.5 * (id_ % 5 == 0))  # so that faults and switchovers meet unfinished writes
        peer.sock.sendall(plain("committed\n"))
