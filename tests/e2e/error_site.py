# SPDX-License-Identifier: Apache-2.0
"""A cluster with one service for each kind of failure, and clients in many networks that follow DNS."""
import concurrent.futures
import dataclasses
import http.client
import itertools
import socket
import threading
import time

import dns.edns
import dns.message
import dns.query

from cluster import PLACES, ZONE_NAME, Cluster
from origin import Origin, plain
from ports import free_port
from wait import until

EU, US, AP = PLACES


def host_of(service: str) -> str:
    return f"{service}.{ZONE_NAME}"


class Site(Cluster):
    """Each service has its own origin in each region. Error steering has its default settings. Failback is immediate,
    because one failed health check during the start would otherwise keep a region's clients away for two minutes."""

    def __init__(self, folder, services: dict[str, dict], edges: dict[str, int] | None = None, gtms: int = 1,
                 rescue: bool = False):
        super().__init__(folder)
        for region in PLACES:
            self.add_region(region, edges[region] if edges else 1)
        for number in range(1, gtms + 1):
            self.add_gtm(f"gtm-{number}")
        for region, service in itertools.product(PLACES, services):
            self.origins[f"{region}/{service}"] = origin = Origin(region)
            origin.answers["/health"] = plain("ok\n")
        rescue_port = free_port()
        for name, edge in self.edges.items():
            config, region = edge.config, edge.config["node"]["region"]
            del config["node"]["capacity"]
            check = {"http": {"path": "/health"}, "interval": "5s", "timeout": "30s"}
            config["pools"] += [{"name": service, "origins": [{"address": self.origin(region, service).address}],
                                 "health_check": check} for service in services]
            config["services"] += [{"name": service, "hosts": [host_of(service)], "routes": [
                {"path": {"prefix": "/"}, "proxy": {"pool": service}}]} | more for service, more in services.items()]
            if rescue:
                config["listeners"].append(
                    {"name": "rescue", "address": f"{self.address[name]}:{rescue_port}", "rescue": True})
        for gtm in self.gtms.values():
            gtm.config["dns"]["zones"][0]["steer"] += [
                {"name": host_of(service), "service": service, "ttl": "5s", "explore": False} for service in services]

    def start(self) -> "Site":
        for program in self.programs:
            program.write_config()
        super().start()
        self.settle()
        for gtm in self.gtms:
            until(lambda: all(site["up"] for name in self.status(gtm)["steering"] for site in name["regions"]),
                  "every service is up in every region", 120)
        return self

    def origin(self, region: str, service: str) -> Origin:
        return self.origins[f"{region}/{service}"]

    def standing(self, service: str, region: str = EU, gtm: str = "gtm-1") -> dict:
        name = next(name for name in self.status(gtm)["steering"] if name["service"] == service)
        return next(site for site in name["regions"] if site["region"] == region)

    def state(self, service: str, region: str = EU) -> str | None:
        return self.standing(service, region).get("errors", {}).get("state")

    def resolve(self, service: str, network: int) -> tuple[str, int]:
        """The address and TTL for an Irish network."""
        query = dns.message.make_query(host_of(service), "A", options=[dns.edns.ECSOption(f"193.1.{network}.0", 24)])
        gtm = list(self.gtms)[network % len(self.gtms)]
        rrset = dns.query.udp(query, self.address[gtm], port=self.ports.dns, timeout=30).answer[0]
        return rrset[0].address, rrset.ttl

    def request(self, service: str, address: str, network: int, path: str = "/", timeout_s: float = 60,
                body: bytes | None = None) -> tuple[int, str]:
        """The status (0: the client gave up) and the body, from a source address in that /24."""
        conn = http.client.HTTPConnection(address, self.ports.http, timeout_s, (f"127.0.{network + 1}.1", 0))
        try:
            conn.request("POST" if body else "GET", path, body, {"Host": host_of(service)})
            response = conn.getresponse()
            return response.status, response.read().decode()
        except socket.timeout:
            return 0, ""
        finally:
            conn.close()


@dataclasses.dataclass
class Result:
    sent_at: float
    region: str
    status: int


class Clients:
    """Sends requests at a steady rate from `networks` in turn. They follow DNS unless `region` is given."""

    def __init__(self, site: Site, service: str, paths=("/",), networks=range(16), rps: float = 8,
                 region: str | None = None, timeout_s: float = 60):
        self.site, self.service, self.region, self.timeout_s = site, service, region, timeout_s
        self.results: list[Result] = []
        self._answers: dict[int, tuple[str, float]] = {}
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, args=(paths, networks, rps))

    def __enter__(self) -> "Clients":
        self._thread.start()
        return self

    def __exit__(self, *_) -> None:
        self._stopped.set()
        self._thread.join()

    def _run(self, paths, networks, rps: float) -> None:
        sent = []
        with concurrent.futures.ThreadPoolExecutor(100) as pool:
            for path, network in zip(itertools.cycle(paths), itertools.cycle(networks)):
                sent.append(pool.submit(self._send, path, network))
                if self._stopped.wait(1 / rps):
                    break
        for request in sent:
            request.result()

    def _address(self, network: int) -> str:
        if self.region:
            return self.site.address[f"{self.region}-1"]
        if self._answers.get(network, ("", 0))[1] <= time.monotonic():
            address, ttl = self.site.resolve(self.service, network)
            self._answers[network] = address, time.monotonic() + ttl
        return self._answers[network][0]

    def _send(self, path: str, network: int) -> None:
        sent_at, address = time.monotonic(), self._address(network)
        status, _ = self.site.request(self.service, address, network, path, self.timeout_s)
        self.results.append(Result(sent_at, self.site.region_of(address), status))

    def wait_for_successes(self, n: int) -> list[Result]:
        """Until n requests in a row have succeeded, from now on."""
        first = len(self.results)

        def last() -> list[Result]:
            results = self.results[first:][-n:]
            return results if len(results) == n and all(result.status == 200 for result in results) else []
        return until(last, f"{n} requests for {self.service} succeed in a row", 120)


def hang(seen, peer) -> None:
    """Answers nothing until the connection closes."""
    peer.until(b"never")


class RateLimit:
    """An origin that serves `rps` requests a second and answers 503 to the rest."""

    def __init__(self, rps: float):
        self.rps, self.tokens, self.at, self.lock = rps, rps, time.monotonic(), threading.Lock()

    def __call__(self, seen, peer) -> None:
        with self.lock:
            now = time.monotonic()
            self.tokens, self.at = min(self.rps, self.tokens + (now - self.at) * self.rps), now
            served = self.tokens >= 1
            self.tokens -= served
        peer.sock.sendall(plain("ok\n") if served else plain("busy\n", "503 Service Unavailable"))
