# SPDX-License-Identifier: Apache-2.0
"""Cache hits that are not in the edge's own memory."""
import os
import re
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, replace

from driver.http_load import Wrk, h2load
from driver.process import Failure, run
from driver.proxy import CURL, Proxy, start_origin
from driver.scenario import Load
from driver.server import Server, Spec
from driver.testbed import Testbed

ADMIN = {"pools:": "admin: {listen: '127.0.0.1:@ADMIN@'}\npools:"}
RANDOM_REQUESTS = """
local requests = {}
init = function() for i = 1, %d do requests[i] = wrk.format(nil, wrk.path .. "?" .. (i - 1)) end end
request = function() return requests[math.random(#requests)] end
"""


def metric(edge: Server, name: str) -> int:
    """The sum over all labels that `name` does not give."""
    text = run(*CURL, f"http://127.0.0.1:{edge.ports['ADMIN']}/metrics")
    return sum(map(int, re.findall(rf"^{re.escape(name)}(?:{{.*}})? (\d+)$", text, re.MULTILINE)))


class Counted(Load):
    """A load that fails unless a counter of the server rises for at least `min_share` of the requests."""

    def __init__(self, wrk: Wrk, what: str, counter: Callable[[], int], min_share: float) -> None:
        self.wrk, self.what, self.counter, self.min_share = wrk, what, counter, min_share
        self.before, self.units = counter(), 0

    def send(self, seconds: float) -> int:
        units = self.wrk.send(seconds)
        self.units += units
        return units

    def finish(self) -> float:
        count = self.counter() - self.before
        units_per_request = self.wrk.finish()
        share = count * units_per_request / self.units
        if share < self.min_share:
            raise Failure(f"{share:.0%} of the requests were {self.what}, but the scenario needs {self.min_share:.0%}")
        return units_per_request


@dataclass
class ManyObjects(Proxy):
    """Requests cached objects uniformly at random."""
    n_objects: int = 1
    memory_mib: int = 256

    @property
    def open_files(self) -> str:
        """The arguments of nginx's `open_file_cache` that keep every cached file open."""
        return f"max={2 * self.n_objects} inactive=1h; open_file_cache_valid 1h;"

    def request_each(self, server: Server, numbers: range) -> None:
        urls = server.directory / "urls"
        urls.write_text("".join(f"{self.url(server)}?{number}\n" for number in numbers))
        h2load(f"--input-file={urls}", len(self.body), "--h1", f"-n{len(numbers)}")

    def wrk(self, server: Server, stack: ExitStack) -> Wrk:
        script = server.directory / "requests.lua"
        script.write_text(RANDOM_REQUESTS % self.n_objects)
        return Wrk(self.url(server), len(self.body), self.n_connections, [f"-s{script}"], stack)


class DiskHit(ManyObjects):
    """The files are in the kernel's page cache, and nginx keeps all of them open. HAProxy has no disk cache."""
    FILL_BATCH = 100  # The edge skips writes while its queue is full.

    def specs(self, bed: Testbed) -> list[Spec]:
        edits = {"meridian": ADMIN | {"memory: 256MiB": f"memory: {self.memory_mib}MiB, disk: {{path: '@DIR@/cache', size: 2GiB}}"},
                 "nginx": {"max_size=500m": "max_size=2g", "max=1000;": self.open_files}}
        return [spec.edited(edits[spec.product]) for spec in super().specs(bed) if spec.product in edits]

    def fill_cache(self, server: Server) -> None:
        is_edge = server.spec.product == "meridian"
        if is_edge:
            server.wait_for_port("ADMIN")
            server.wait_until(lambda: metric(server, "meridian_cache_disk_on"), "has opened its disk cache")
        for first in range(0, self.n_objects, self.FILL_BATCH):
            self.request_each(server, range(self.n_objects)[first:first + self.FILL_BATCH])
            if is_edge:
                server.wait_until(lambda: not metric(server, "meridian_cache_disk_queued_bytes"), "has written its disk cache")
        if not is_edge:
            self.request_each(server, range(self.n_objects))  # nginx opens a file at its first hit.
        self.check(server)  # This object has left the memory by now.

    def load(self, bed: Testbed, server: Server, stack: ExitStack) -> Load:
        wrk = self.wrk(server, stack)
        if server.spec.product != "meridian":
            return wrk
        return Counted(wrk, "disk reads", lambda: metric(server, "meridian_cache_disk_gets_total"), 0.85)


class PeerHit(ManyObjects):
    """The client's server misses, fetches the object from a second server's cache over TLS, and stores a copy that evicts
    another. Both run on the server's CPU, and both count. nginx writes its copies to a RAM disk."""
    programs = ("meridian-edge", "meridianctl")
    NGINX_KEYS_KIB_PER_MIB = 96  # nginx then holds about as many copies as the edge
    MAX_CONNECTIONS = 1000

    def specs(self, bed: Testbed) -> list[Spec]:
        return [spec for spec in super().specs(bed) if spec.product in ("meridian", "nginx")]

    def start(self, bed: Testbed, spec: Spec, stack: ExitStack) -> Server:
        origin = start_origin(bed, self.origin_response(), stack)
        spec = replace(spec, values=bed.tls_files | {"ORIGIN": origin.ports["HTTP"]})
        server, owner = (self.start_edges if spec.product == "meridian" else self.start_nginxes)(bed, spec, stack)
        server.partner = owner
        with server.checked():
            self.check(server)
            self.request_each(server, range(self.n_objects))
            origin.process.kill()  # A miss at the owner now fails.
            if spec.product == "nginx":
                self.request_each(owner, range(self.n_objects))  # nginx opens a file at its first hit.
            self.check(server)  # Only the owner still has this object.
        return server

    def start_edges(self, bed: Testbed, spec: Spec, stack: ExitStack) -> tuple[Server, Server]:
        """The owner is the only edge of the shield region, so it owns every key."""
        ctl, secrets = [*bed.builds[spec.name].command("meridianctl"), "cluster"], bed.new_directory(stack)
        run(*ctl, "init", secrets / "ca")

        def start_edge(name: str, join: str, edits: dict[str, str]) -> Server:
            run(*ctl, "admit", secrets / "ca", "--name", name, "--region", name, "--role", "edge", "--out", secrets / name)
            (secrets / name / "geofences").write_bytes(b"\0")  # as saved from a GTM that has none
            edge = Server(bed, spec.edited(ADMIN | edits | {
                "name: bench, region: bench}": f"name: {name}, region: {name}, addresses: [127.0.0.1]}}\n"
                                               f"cluster: {{listen: '127.0.0.1:@GOSSIP@', join: [{join}], "
                                               f"keyring: '{secrets}/ca/cluster.keys', identity: '{secrets}/{name}'}}",
                "listeners:": "listeners:\n  - {name: rescue, address: '127.0.0.1:@PORT@', rescue: true}",
                "store: main": "store: main, shield: owner"}), stack)
            edge.wait_for_port("ADMIN")
            return edge

        owner = start_edge("owner", "", {})
        server = start_edge("front", f"'127.0.0.1:{owner.ports['GOSSIP']}'", {"256MiB": f"{self.memory_mib}MiB"})

        def fills_from_owner() -> int:
            run(*CURL, f"{self.url(server)}?probe-{time.monotonic_ns()}")
            return metric(server, 'meridian_edge_cache_peer_fills_total{result="miss"}')

        server.wait_until(fills_from_owner, "fills its cache from the owner")
        return server, owner

    def start_nginxes(self, bed: Testbed, spec: Spec, stack: ExitStack) -> tuple[Server, Server]:
        status = "server { listen 127.0.0.1:@ADMIN@; location / { stub_status; } }"
        owner = Server(bed, spec.edited({"max=1000;": self.open_files + status}), stack)
        ram_disk = stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-", dir="/dev/shm"))
        os.chmod(ram_disk, 0o755)
        server = Server(bed, spec.edited({
            "@DIR@/cache levels=1:2 keys_zone=c:50m": f"{ram_disk}/c keys_zone=c:{self.memory_mib * self.NGINX_KEYS_KIB_PER_MIB}k",
            "open_file_cache max=1000;": "proxy_ssl_protocols TLSv1.3;",
            "@ORIGIN@": str(owner.ports["HTTPS"]),
            "proxy_cache c; proxy_pass http:": "proxy_cache c; proxy_pass https:"}), stack)
        for nginx in (owner, server):
            nginx.wait_for_port("HTTPS")
        return server, owner

    def load(self, bed: Testbed, server: Server, stack: ExitStack) -> Load:
        def peer_hits() -> int:
            assert server.partner
            if server.spec.product == "meridian":
                return metric(server, 'meridian_edge_cache_peer_fills_total{result="hit"}')
            status = run(*CURL, f"http://127.0.0.1:{server.partner.ports['ADMIN']}/")
            n_connections, _, n_requests = map(int, status.splitlines()[2].split())
            if n_connections > self.MAX_CONNECTIONS:
                raise Failure(f"the second server accepted {n_connections} connections, so they were not kept alive")
            return n_requests

        return Counted(self.wrk(server, stack), "hits at the second server", peer_hits, 0.85)
