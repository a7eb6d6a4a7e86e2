# SPDX-License-Identifier: Apache-2.0
"""A cluster whose members and clients are hosts of their own behind the relay: with real round-trip times, and with
links that can be cut. The test itself and the origins are on one more host, from which nobody is far or cut off.
No packet can leave these hosts, whatever their addresses."""
import contextlib
import os
import pathlib
import socket

import pytest

from cluster import BUNDLED_DATABASE, CLIENTS, WWW, Cluster
from relay import Relay

NEEDS_HOSTS = pytest.mark.skipif(os.geteuid() != 0 or not os.path.exists("/dev/net/tun"),
                                 reason="hosts of one's own need root and /dev/net/tun")
HERE = "127.0.0.1"


def host_of(subnet: str) -> str:
    return subnet.replace(".0/24", ".1")


class FarCluster(Cluster):
    """`sizes`: edges by region. `subnets`: the /24s that clients come from. Until stop(), the thread that has made it
    is on the test's host."""

    def __init__(self, folder: pathlib.Path, sizes: dict[str, int], gtms: int = 1, subnets=tuple(CLIENTS.values())):
        super().__init__(folder)
        self.database = BUNDLED_DATABASE
        members = [f"127.{self.octet}.{place}.{number + 1}"
                   for place, size in enumerate([gtms, *sizes.values()]) for number in range(size)]
        with contextlib.ExitStack() as stack:
            self.relay = stack.enter_context(contextlib.closing(Relay([HERE, *members, *map(host_of, subnets)])))
            stack.enter_context(self.relay.on(HERE))
            for region, size in sizes.items():
                self.add_region(region, size)
            for number in range(gtms):
                self.add_gtm(f"gtm-{number + 1}")
            self.stack = stack.pop_all()
        for program in self.programs:
            program.prefix = self.relay.prefix(self.address[program.name])
        # The suspicion timeout of an isolated member grows with this factor and with the round-trip time. With the
        # default factor, slow round trips on a busy machine make it longer than the tests' deadlines.
        for gtm in self.gtms.values():
            gtm.config["cluster"]["timing"]["suspicion_loss_factor"] = 4
            gtm.write_config()

    def stop(self) -> None:
        with self.stack:
            super().stop()

    def set_rtts(self, subnet: str, ms_by_region: dict[str, float]) -> None:
        for region, rtt_ms in ms_by_region.items():
            self.relay.set_rtt(host_of(subnet), [self.address[edge.name] for edge in self.edges_of(region)], rtt_ms)

    def cut(self, these: list[str], those: list[str] | None = None) -> None:
        """Members by name, silently; from all other members unless those are named."""
        those = those or [name for name in self.address if name not in these]
        self.relay.cut([self.address[name] for name in these], [self.address[name] for name in those])

    def heal(self) -> None:
        self.relay.heal()

    def client(self, subnet: str):
        """`with` it, sockets and commands are those of a client there."""
        return self.relay.on(host_of(subnet))

    def visit(self, subnet: str, address: str, n: int = 1, port: int = 0, first: bytes = b"") -> None:
        """So many connections at once, with a request each, and `first` before it."""
        with self.client(subnet), contextlib.ExitStack() as stack:
            socks = [stack.enter_context(socket.socket()) for _ in range(n)]
            for sock in socks:
                sock.setblocking(False)
                sock.connect_ex((address, port or self.ports.http))
                sock.settimeout(30)
            for sock in socks:
                sock.sendall(first + f"GET / HTTP/1.1\r\nHost: {WWW}\r\n\r\n".encode())
            for sock in socks:
                assert sock.recv(4096).startswith(b"HTTP/1.1 200")
