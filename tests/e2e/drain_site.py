# SPDX-License-Identifier: Apache-2.0
"""Two regions with caches, whose origins serve different content. Tests drain eu-west."""
import contextlib
import itertools
import random

from cache_origin import ok
from conductor import ask
from rescue_site import EU, Rescuing
from wait import until

GTM, SLICE = "gtm-1", 256 * 1024
FILE = random.Random(1).randbytes(48 * SLICE - 7)  # more than the socket buffers hold
CACHES = {"memory": {"store": "main"}, "disk": {"store": "disk"},
          "sliced": {"store": "main", "slice": "256KiB"}, "sliced-disk": {"store": "disk", "slice": "256KiB"}}
DRAINS = {"region": (GTM, "region", "eu-west", "--ramp", "0s"), "edge": (EU, "edge"),
          "service": (GTM, "service", "web", "--region", "eu-west", "--ramp", "0s")}
NUMBERS = itertools.count()


class Site(Rescuing):
    def __init__(self, folder, size: int):
        super().__init__(folder, {"eu-west": size, "us-east": 1})
        self.near, self.far = self.origins["eu-west-origin-1"], self.origins["us-east-origin-1"]
        for edge in self.edges.values():
            edge.config["workers"] = 1
            edge.config["stores"] = [
                {"name": "main", "memory": "128MiB"},
                {"name": "disk", "memory": "4MiB", "disk": {"path": str(edge.folder / "cache"), "size": "128MiB"}}]
            edge.config["services"][0]["routes"] += [
                {"path": {"prefix": f"/{name}/"}, "proxy": {"pool": "app"}, "cache": cache} for name, cache in CACHES.items()]

    def cached(self, route: str = "memory", edge: str = EU, control: str = "max-age=3600", **headers: str) -> str:
        """Caches a new page whose body is "near" in eu-west and "far" in us-east."""
        path = f"/{route}/{next(NUMBERS)}/"
        self.near.answers[path] = ok("near", Cache_Control=control, **headers)
        self.far.answers[path] = ok("far")
        assert self.ask(path, edge).body == b"near"
        return path

    def file(self, route: str, size: int = len(FILE), far_tag: str = '"1"') -> str:
        path = f"/{route}/{next(NUMBERS)}/"
        self.near.answers[path], self.far.answers[path] = ranges_of(FILE[:size], '"1"'), ranges_of(FILE[:size], far_tag)
        return path

    def order(self, verb: str, what: str, *more: str) -> str:
        member, *words = DRAINS[what]
        return self.ctl(member, verb, *words, *more)

    def uses(self, region: str, edge: str = EU) -> None:
        until(lambda: self.served_by("/uncached", edge) == region, f"{edge} uses the origins of {region}", 60)

    def shows(self, path: str, body: bytes, edge: str = EU) -> None:
        until(lambda: self.ask(path, edge).body == body, f"{edge} serves {body}", 60)

    def restart(self, edge: str = EU) -> None:
        assert self.edges[edge].stop() == 0
        self.edges[edge].start().await_purges()
        self.knows(edge, "us-east")

    @contextlib.contextmanager
    def drained(self, what: str = "edge", *more: str):
        self.order("drain", what, *more)
        try:
            self.uses("us-east")
            yield
        finally:
            self.order("undrain", what)
            self.uses("eu-west")


def ranges_of(body: bytes, tag: str):
    def answer(seen, peer):
        first, last = map(int, seen.header("Range").removeprefix("bytes=").split("-"))
        part = body[first:last + 1]
        peer.sock.sendall(ok(part, "206 Partial Content", ETag=tag, Cache_Control="max-age=3600",
                             Content_Range=f"bytes {first}-{first + len(part) - 1}/{len(body)}"))
    return answer


def shows_offload(site: Site, region: str, edge: str) -> bool:
    """After a peer hit at `edge`, which eu-west shields."""
    site.ask(site.cached("shield"), edge)
    overview = ask(site, GTM, "GET", "/overview")
    return all(0 < (part["peer_hit_ratio"] or 0) <= part["offload_ratio"] for part in (overview["total"], overview["regions"][region]))


def add_shield(site: Site) -> None:
    for edge in site.edges.values():
        edge.config["services"][0]["routes"].append(
            {"path": {"prefix": "/shield/"}, "proxy": {"pool": "app"}, "cache": {"store": "main", "shield": "eu-west"}})
