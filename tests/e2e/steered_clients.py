# SPDX-License-Identifier: Apache-2.0
"""Clients that go where DNS sends them, at a steady rate even on a busy machine."""
import contextlib
import functools
import itertools
import selectors
import socket
import threading

import dns.edns
import dns.message

from cluster import WWW, Cluster
from program import now_s

REQUEST = f"GET / HTTP/1.1\r\nHost: {WWW}\r\n\r\n".encode()


# Both are cached, because dnspython is too slow for 100 clients a second on a busy machine.
@functools.cache
def _query(number: int, network: str) -> bytes:
    return dns.message.make_query(WWW, "A", options=[dns.edns.ECSOption(network, 24)], id=number).to_wire()


@functools.cache
def _answer(response: bytes) -> tuple[int, str]:
    message = dns.message.from_wire(response)
    return message.id, message.answer[0][0].address


def addresses_for(cluster: Cluster, gtm: str, networks: list[str]) -> list[str]:
    found: dict[int, str] = {}
    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        sock.settimeout(30)
        sock.connect((cluster.address[gtm], cluster.ports.dns))
        for first in range(0, len(networks), 50):
            batch = networks[first:first + 50]
            for number, network in enumerate(batch, first):
                sock.send(_query(number, network))
            found.update(_answer(sock.recv(4096)) for _ in batch)
    return [found[number] for number in range(len(networks))]


class SteeredClients:
    """Once a second each network asks gtm-1, and sends a request over a connection that it keeps.

    No client waits for a response: it would fall behind, and then catch up in a burst for which the GTMs rightly move
    clients. One whose connection is closed after a move reconnects at once, or the gap would pass for spare capacity."""

    def __init__(self, cluster: Cluster, networks: list[str]):
        self.cluster, self.networks = cluster, networks
        self.kept: dict[int, tuple[str, socket.socket]] = {}
        self.is_idle = False  # they stay connected, and send no request
        self._addresses = addresses_for(cluster, "gtm-1", networks)
        self._selector, self._over = selectors.DefaultSelector(), False
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self) -> "SteeredClients":
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._over = True
        self._thread.join()
        for key in list(self._selector.get_map().values()):
            key.fileobj.close()
        self._selector.close()

    def _reconnect(self, number: int) -> None:
        if number in self.kept:
            self._selector.unregister(self.kept.pop(number)[1]).fileobj.close()
        with contextlib.suppress(OSError):  # the edge was killed
            sock = socket.create_connection((self._addresses[number], self.cluster.ports.http))
            self.kept[number] = self._addresses[number], sock
            self._selector.register(sock, selectors.EVENT_READ, number)

    def _read_until(self, due_s: float) -> None:
        while events := self._selector.select(max(0.0, due_s - now_s())):
            for key, _ in events:
                data = b""
                with contextlib.suppress(OSError):
                    data = key.fileobj.recv(65536)
                if key.data is None and data:
                    number, self._addresses[number] = _answer(data)
                elif key.data is not None and not data:
                    self._reconnect(key.data)

    def _run(self) -> None:
        resolver, began_s, n = socket.socket(type=socket.SOCK_DGRAM), now_s(), len(self.networks)
        resolver.connect((self.cluster.address["gtm-1"], self.cluster.ports.dns))
        self._selector.register(resolver, selectors.EVENT_READ)
        for step in itertools.takewhile(lambda _: not self._over, itertools.count()):
            began_s = max(began_s, now_s() - step / n - 0.2)  # a long stall is not made up for
            self._read_until(began_s + step / n)
            number, ahead = step % n, (step + n // 4) % n
            resolver.send(_query(ahead, self.networks[ahead]))
            if number not in self.kept or self.kept[number][0] != self._addresses[number]:
                self._reconnect(number)
            if number in self.kept and not self.is_idle:
                with contextlib.suppress(OSError):
                    self.kept[number][1].sendall(REQUEST)
