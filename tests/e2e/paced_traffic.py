# SPDX-License-Identifier: Apache-2.0
"""Open-loop traffic for a cluster: each client starts requests at a fixed rate, however long they take."""
import collections
import contextlib
import http.client
import socket
import threading
import time

import dns.message
import dns.query

from cluster import WWW
from load import reach
from origin import plain
from wait import until


def get(at: str, path: str, patience_s: float = 30, source: str = "") -> int:
    with contextlib.closing(http.client.HTTPConnection(at, timeout=patience_s, source_address=(source, 0))) as connection:
        connection.request("GET", path, headers={"Host": WWW})
        response = connection.getresponse()
        response.read()
        return response.status


def download_slowly(at: str, path: str) -> int:
    with contextlib.closing(http.client.HTTPConnection(at)) as connection:
        connection.sock = socket.socket()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        connection.sock.settimeout(30)
        connection.sock.connect(reach(at))
        connection.request("GET", path, headers={"Host": WWW})
        response = connection.getresponse()
        time.sleep(20)
        return response.status


def query(at: str, name: str, rtype: str) -> str:
    """The response code, or NODATA."""
    host, port = reach(at)
    response = dns.query.udp(dns.message.make_query(name, rtype, want_dnssec=True), host, 20, port)
    has_records = any(rrset.rdtype == response.question[0].rdtype for rrset in response.answer)
    return response.rcode().name if has_records or response.rcode() else "NODATA"


def after(delay_s: float, rest: bytes = plain("late"), first: bytes = b""):
    """An origin's response with a pause in it."""
    def answer(_, peer):
        peer.sock.sendall(first)
        time.sleep(delay_s)
        peer.sock.sendall(rest)
    return answer


class Traffic(contextlib.AbstractContextManager):
    """`results` has what each label's requests returned, or the names of their exceptions."""

    def __init__(self):
        self.results = collections.defaultdict(list)
        self.n_started = collections.Counter()
        self.ended = threading.Event()
        self.clients = []

    def add(self, label: str, per_s: float, request, *arguments) -> None:
        results = self.results[label]

        def once():
            try:
                results.append(request(*arguments))
            except Exception as error:
                results.append(type(error).__name__)

        def run():
            while not self.ended.wait(1 / per_s):
                self.n_started[label] += 1
                threading.Thread(target=once, daemon=True).start()

        self.clients.append(threading.Thread(target=run))
        self.clients[-1].start()

    def await_results(self, label: str, n: int) -> None:
        until(lambda: len(self.results[label]) >= n, f"{n} results of {label}", 90, 0.1)

    def __exit__(self, *_):
        self.ended.set()
        for client in self.clients:
            client.join()
