# SPDX-License-Identifier: Apache-2.0
"""Open-loop clients of notes_app.py in three regions. They stay at their region's edge, whatever DNS says.

Each write is a new client's, which reads it back at once and again up to 8 s later, so also after its token has
expired. Half of these clients return the cookie, and half the header. The other reads have no token."""
import asyncio
import collections
import contextlib
import dataclasses
import gc
import itertools
import os
import random
import threading
import time

from cluster import CLIENTS, WWW

WRITES_PER_S = int(os.environ.get("MERIDIAN_WRITES_PER_S", 100))
OTHER_READS_PER_WRITE = 9
TIMEOUT_S = 40
MAX_CONNECTIONS = 1000  # per region. Without a limit, clients that fall behind spend all their time connecting.
_keys = itertools.count()


@dataclasses.dataclass(slots=True)
class Request:
    kind: str  # "write", "own read" or "read"
    region: str
    key: str
    start: float
    end: float = 0
    status: int | str = 0  # or the name of an exception
    body: str = ""

    @property
    def ok(self) -> bool:
        return self.status in (200, 201)


class Load(contextlib.AbstractContextManager):
    """`done` has the requests in the order of their ends. Leaving the context waits for those in flight."""

    def __init__(self, site, uses_tokens: bool = True, writes_per_s: int = WRITES_PER_S):
        self.edges = {region.name: (region.address, site.ports.http) for region in site.all}
        self.uses_tokens, self.writes_per_s, self.is_ending = uses_tokens, writes_per_s, False
        self.done: list[Request] = []
        self.idle = collections.defaultdict(list)
        self.slots = {region: asyncio.Semaphore(MAX_CONNECTIONS) for region in self.edges}
        self.thread = threading.Thread(target=lambda: asyncio.run(self._run()))
        gc.disable()  # a collection would stall all clients
        self.start = time.monotonic()
        self.thread.start()

    def __exit__(self, *_):
        self.is_ending, self.end = True, time.monotonic()
        self.thread.join()
        gc.enable()

    def of(self, *kinds: str) -> list[Request]:
        return [request for request in self.done if request.kind in kinds]

    async def _run(self) -> None:
        tasks = set()
        for number, region in enumerate(itertools.cycle(self.edges)):
            if self.is_ending:
                break
            if (early_s := self.start + number / self.writes_per_s - time.monotonic()) > 0:
                await asyncio.sleep(early_s)
            readers = list(self.edges) * (OTHER_READS_PER_WRITE // 3)
            for client in self._writer(region, number % 2 == 0), *(self._send("read", at, "old") for at in readers):
                tasks.add(task := asyncio.create_task(client))
                task.add_done_callback(tasks.discard)
        await asyncio.gather(*tasks)
        for _, writer in itertools.chain(*self.idle.values()):
            writer.close()

    async def _writer(self, region: str, uses_cookie: bool) -> None:
        key = f"{region}-{next(_keys)}"
        write, headers = await self._send("write", region, key)
        if not write.ok:
            return
        token = ""
        if self.uses_tokens and uses_cookie:
            token = f"Cookie: {headers.get('set-cookie', '').partition(';')[0]}\r\n"
        elif self.uses_tokens:
            token = f"Meridian-Last-Write: {headers.get('meridian-last-write', '')}\r\n"
        await self._send("own read", region, key, token)
        await asyncio.sleep(random.uniform(0, 8))
        await self._send("own read", region, key, token)

    async def _send(self, kind: str, region: str, key: str, token: str = "") -> tuple[Request, dict]:
        request, headers, writer = Request(kind, region, key, time.monotonic()), {}, None
        method, rest = ("POST", "Content-Length: 4\r\n\r\nnote") if kind == "write" else ("GET", "\r\n")
        try:
            async with asyncio.timeout(TIMEOUT_S), self.slots[region]:
                reader, writer = await self._connection(region)
                writer.write(f"{method} /notes/{key} HTTP/1.1\r\nHost: {WWW}\r\n{token}{rest}".encode())
                first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().rstrip().split("\r\n")
                headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)}
                request.body = (await reader.readexactly(int(headers["content-length"]))).decode()
                request.status = int(first.split()[1])
                if headers.get("connection") != "close":
                    self.idle[region].append((reader, writer))
                    writer = None
        except (OSError, EOFError) as error:
            request.status = type(error).__name__
        if writer:
            writer.close()
        request.end = time.monotonic()
        self.done.append(request)
        return request, headers

    async def _connection(self, region: str):
        while self.idle[region]:
            reader, writer = self.idle[region].pop()
            if not reader.at_eof() and not writer.is_closing():
                return reader, writer
            writer.close()
        return await asyncio.open_connection(*self.edges[region], local_addr=(CLIENTS[region].replace("0/24", "1"), 0))
