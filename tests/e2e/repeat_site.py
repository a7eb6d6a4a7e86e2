# SPDX-License-Identifier: Apache-2.0
"""An error_site.Site whose clients stay at one edge, as those do whose resolvers have not asked again."""
import collections
import concurrent.futures
import contextlib
import dataclasses
import http.client
import itertools
import threading
import time

from error_site import AP, EU, US, Site, host_of
from origin import plain
from wait import until

EDGE = f"{EU}-1"
_serials = itertools.count()


@dataclasses.dataclass
class Reply:
    status: int  # 0: no whole response in time
    headers: http.client.HTTPMessage
    body: bytes
    took_s: float

    @property
    def region(self) -> str | None:
        """Where it was served."""
        return self.headers.get("Region") if 200 <= self.status < 300 else None


def reply(status: str = "200 OK", body: bytes = b"page\n", **headers: str):
    """An origin's answer for any method."""
    def answer(seen, peer) -> None:
        peer.body(seen.headers)
        response = plain(body, status, **headers)
        peer.sock.sendall(response.removesuffix(body) if seen.line.startswith("HEAD ") else response)
    return answer


def served(region: str, **headers: str):
    return reply(Region=region, **headers)


ERROR = reply("500 Internal Server Error", b"broken\n")


def reset(seen, peer) -> None:
    peer.body(seen.headers)
    raise EOFError


def only(condition, answer, otherwise):
    return lambda seen, peer: (answer if condition(seen) else otherwise)(seen, peer)


class EveryPath(dict):
    """For Origin.answers: `answer` applies to each path that has none of its own."""

    def __init__(self, answer):
        super().__init__({"/health": plain("ok\n")})
        self.answer = answer

    def get(self, path, default=None):
        return super().get(path, self.answer)


class Service:
    def __init__(self, site: Site, name: str, targets: tuple[str, ...] = (US, AP)):
        self.site, self.name = site, name
        self.origins = {region: site.origin(region, name) for region in (EU, US, AP)}
        self._networks = itertools.cycle(range(1, 17))
        for region in self.origins:
            self.repair(region)
        until(lambda: self.targets() == list(targets), f"{EDGE} would forward {name} to {targets}", 120)

    def targets(self, edge: str = EDGE) -> list[str]:
        services = self.site.status(edge)["rescue"]["services"]
        return next(([target["region"] for target in each["targets"]] for each in services if each["name"] == self.name), [])

    def answer(self, answer, *regions: str) -> None:
        for region in regions or [EU]:
            self.origins[region].answers = EveryPath(answer)

    def repair(self, region: str = EU) -> None:
        self.answer(served(region), region)

    def connect(self, edge: str = EDGE, network: int = 0, timeout_s: float = 60) -> http.client.HTTPConnection:
        source = f"127.0.{network or next(self._networks)}.1", 0
        return http.client.HTTPConnection(self.site.address[edge], self.site.ports.http, timeout_s, source)

    def send(self, path: str = "/", method: str = "GET", headers: dict | None = None, **where) -> Reply:
        began = time.monotonic()
        with contextlib.closing(self.connect(**where)) as conn:
            try:
                conn.request(method, path, b"order" if method in ("POST", "PUT", "PATCH") else None,
                             {"Host": host_of(self.name), "Serial": next(_serials)} | (headers or {}))
                response = conn.getresponse()
                return Reply(response.status, response.headers, response.read(), time.monotonic() - began)
            except (TimeoutError, http.client.IncompleteRead, ConnectionResetError):
                return Reply(0, http.client.HTTPMessage(), b"", time.monotonic() - began)

    def send_many(self, paths, rps: float = 50, **options) -> list[Reply]:
        """At a steady rate, whether or not earlier ones have ended."""
        with concurrent.futures.ThreadPoolExecutor(100) as pool:
            futures, pace = [], threading.Event()
            for path in paths:
                futures.append(pool.submit(self.send, path, **options))
                pace.wait(1 / rps)
        return [future.result() for future in futures]

    def warm_up(self, *paths: str, **options) -> None:
        assert regions(self.send_many((paths or ("/",)) * 16, **options)).keys() == {EU}

    def wait_until_served_in(self, region: str, path: str = "/", **options) -> None:
        until(lambda: regions(self.send_many([path] * 10, rps=20, **options)) == {region: 10},
              f"{region} serves {path} of {self.name}", 120)

    def arrivals(self, *where: str) -> list:
        """The clients' requests at the origins of these regions, or of all."""
        return [seen for region in where or self.origins for seen in list(self.origins[region].seen) if seen.header("Serial")]

    def log(self, edge: str = EDGE) -> list[list[str]]:
        """The path, status, reason and `$rescue` of each request."""
        lines = (self.site.edges[edge].folder / "access.log").read_text().splitlines()
        return [line.split()[1:] for line in lines if line.startswith(host_of(self.name))]


def regions(replies: list[Reply]) -> dict[str | int, int]:
    """How many each region has served, and how many have failed with each status."""
    return dict(collections.Counter(each.region or each.status for each in replies))


def route(service: str, proxy: dict | None = None, **more) -> dict:
    return {"routes": [{"path": {"prefix": "/"}, "proxy": {"pool": service} | (proxy or {})} | more]}


def new_site(folder, services: dict[str, dict], edges_in_eu: int = 1) -> Site:
    site = Site(folder, services, {EU: edges_in_eu, US: 1, AP: 1}, rescue=True)
    for edge in site.edges.values():
        edge.config["stores"] = [{"name": "main"}]
        edge.config["access_log"] = {"file": "access.log", "template": "$host $path $status $reason $rescue"}
    site.gtms["gtm-1"].config["steering"]["default_probe"] = False  # it takes regions out on a starved machine
    return site


def pools(site: Site, service: str) -> dict[str, dict]:
    return {name: next(pool for pool in edge.config["pools"] if pool["name"] == service) for name, edge in site.edges.items()}


def steered_name(site: Site, service: str) -> dict:
    return next(name for name in site.gtms["gtm-1"].config["dns"]["zones"][0]["steer"] if name["service"] == service)
