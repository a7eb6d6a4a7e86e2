# SPDX-License-Identifier: Apache-2.0
"""Cache hits that are not in the edge's own memory."""
import re
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass

from driver.http_load import Wrk, h2load
from driver.process import Failure, run
from driver.proxy import CURL, Proxy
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
                 "nginx": {"max_size=500m": "max_size=2g", "max=1000;": f"max={2 * self.n_objects};"}}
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
        self.check(server)  # This object has left the memory by now.

    def load(self, bed: Testbed, server: Server, stack: ExitStack) -> Load:
        wrk = self.wrk(server, stack)
        if server.spec.product != "meridian":
            return wrk
        return Counted(wrk, "disk reads", lambda: metric(server, "meridian_cache_disk_gets_total"), 0.85)
