# SPDX-License-Identifier: Apache-2.0
"""Bounds on waiting time and origin load. Neither measures time: the origin holds a fetch, or counts its bytes."""
import asyncio
import dataclasses
import random

from cluster import WWW
from exchanges import EARLY, KIB, SLICE, Exchange, Generator, Resource
from peers import DEADLINE_S, Client, Origin

PREFIX = "/bounds/"  # a route whose store has room for every resource
CLIENTS = ["http1-tls", "http2-tls", "http3"]  # the scheme is part of the cache key


class Bounds:
    """`play(client, exchanges)` runs a round, and compares its responses with the origin's."""

    def __init__(self, seed: int, origin: Origin, play):
        self.origin, self.play, self.generator = origin, play, Generator(seed)
        self.rng = self.generator.rng = random.Random(f"bounds {seed}")
        self.generator.count = 1000

    def resource(self, kind: str, size: int) -> Resource:
        return dataclasses.replace(self.generator.resource(0), kind=kind, path=f"{PREFIX}{self.generator.count}", size=size,
                                   ranges=True, type="video/mp4")

    def get(self, resource: Resource, ranges: str | None = None, **fields) -> Exchange:
        exchange = self.generator.request("GET", resource.path, CLIENTS)
        exchange.headers |= {"x-forwarded-proto": "https", "x-forwarded-host": WWW} | ({"range": ranges} if ranges else {})
        return dataclasses.replace(exchange, resource=resource, manner=None, **fields)

    async def waiting(self, edge: Client) -> list[str]:
        """The origin holds one fetch until all later requests for its URL have been answered."""
        resource = self.resource(self.rng.choice(["fresh", "vary", "no-store", "revalidated"]), self.generator.size())
        if resource.kind == "revalidated":
            await self.play(edge, [self.get(resource)])
        first = asyncio.create_task(self.play(edge, [self.get(resource, held=True)]))
        await asyncio.wait_for(self.origin.holds.wait(), DEADLINE_S)
        later = await self.play(edge, [self.get(resource) for _ in range(3)])
        self.origin.release.set()
        await first
        return [f"waiting bound: a request waited for another's fetch of {resource}"] * any(
            response.end == "timeout" for response in later)

    def cost(self, resource: Resource, case: str) -> list[str]:
        fetches = self.origin.sent[resource.path] / resource.size
        return [f"fetch bound: {fetches:.1f} fetches {case}, of {resource}"] * (fetches > 1 + SLICE / resource.size)

    async def early_response(self, edge: Client) -> list[str]:
        """A URL becomes cacheable after one response that is not."""
        resource, early = self.resource("fresh", self.rng.randint(100 * KIB, 300 * KIB)), self.rng.choice(list(EARLY))
        await self.play(edge, [self.get(resource, early=early)])
        for _ in range(4):
            await self.play(edge, [self.get(resource)])
        return self.cost(resource, f"after an early {early} response")

    async def seek(self, first: Client, edge: Client) -> list[str]:
        """`first` downloads a file, and `edge` then requests parts of it."""
        size = self.rng.randint(2048 * KIB, 3000 * KIB)
        resource, at = self.resource("fresh", size), self.rng.randint(1100 * KIB, size // 2 + 100 * KIB)
        await self.play(first, [self.get(resource, client="http2-tls")])  # a shield has no HTTP/3
        for ranges in self.rng.sample([f"{at}-", f"-{size - at}", f"0-9,{at}-"], 2):
            await self.play(edge, [self.get(resource, f"bytes={ranges}")])
        return self.cost(resource, "for a download and two ranges")
