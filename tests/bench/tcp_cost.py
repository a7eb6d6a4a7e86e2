#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What a proxy of layer 4 costs: its CPU time for a GB in one stream and for a short connection, its memory for
one that is idle.

    tests/bench/tcp_cost.py EDGE_BINARY [--rounds N] [--connections N] [--gigabytes N]

Ours beside HAProxy in `mode tcp`, one thread each, in turns; the median of the rounds. Client and server are
this script's, on the same machine, and not counted."""
import argparse
import functools
import pathlib
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import threading

import paired

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from cluster import free_port  # noqa: E402
from tcp_site import Server  # noqa: E402
from wait import until  # noqa: E402

PIECE, IDLE = bytes(1 << 20), 1500


def hello(name: str) -> bytes:
    """A ClientHello for this name."""
    context, incoming, sent = ssl.create_default_context(), ssl.MemoryBIO(), ssl.MemoryBIO()
    try:
        context.wrap_bio(incoming, sent, server_hostname=name).do_handshake()
    except ssl.SSLWantReadError:
        return sent.read()


HELLO = hello("a.example")


def serve(sock: socket.socket) -> None:
    """Says a word; to `GET n`, so many MiB."""
    asked = sock.recv(4096)
    if not asked.startswith(b"GET "):
        sock.sendall(b"hello")
        return
    for _ in range(int(asked.split()[1])):
        sock.sendall(PIECE)


class Proxy:
    """The ports are by what is measured: `plain`, `named`."""

    def __init__(self, words: list, ports: dict[str, int]):
        self.ports = ports
        self.process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                        stderr=subprocess.DEVNULL)
        for port in ports.values():
            until(lambda: self.serves(port), f"{words[0]} serves")

    def serves(self, port: int) -> bool:
        if self.process.poll() is not None:
            raise SystemExit(f"{self.process.args} does not run")
        socket.create_connection(("127.0.0.1", port)).close()
        return True

    def cpu_s(self) -> float:
        return paired.cpu_ns([self.process.pid]) / 1e9

    def memory_kib(self) -> int:
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.split("VmRSS:")[1].split()[0])

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()


def edge(binary: str, folder: pathlib.Path, origins: tuple[int, int], pipes: int) -> Proxy:
    ports = {"plain": free_port(), "named": free_port(), "idle": free_port()}
    path = folder / f"edge-{pipes}.yaml"
    path.write_text(f"""
node: {{name: bench, region: here}}
workers: 1
limits: {{splice_pipes: {pipes}}}
listeners:
  - {{name: plain, address: "127.0.0.1:{ports['plain']}", tcp: {{pool: p}}}}
  - {{name: named, address: "127.0.0.1:{ports['named']}", tcp: {{routes: [{{server_names: [a.example], pool: p}}]}}}}
  - {{name: idle, address: "127.0.0.1:{ports['idle']}", tcp: {{pool: i}}}}
pools:
  - {{name: p, origins: [{{address: "127.0.0.1:{origins[0]}"}}]}}
  - {{name: i, origins: [{{address: "127.0.0.1:{origins[1]}"}}]}}
""")
    return Proxy([binary, path], ports)


def haproxy(folder: pathlib.Path, origins: tuple[int, int], option: str) -> Proxy:
    ports = {"plain": free_port(), "named": free_port(), "idle": free_port()}
    path = folder / f"haproxy{option.replace(' ', '-')}.cfg"
    path.write_text(f"""
global
 nbthread 1
 maxconn 2000
defaults
 mode tcp
 {option}
 timeout connect 5s
 timeout client 60s
 timeout server 60s
frontend plain
 bind 127.0.0.1:{ports['plain']}
 default_backend p
frontend named
 bind 127.0.0.1:{ports['named']}
 tcp-request inspect-delay 5s
 tcp-request content accept if {{ req.ssl_hello_type 1 }}
 use_backend p if {{ req.ssl_sni -i a.example }}
backend p
 server s 127.0.0.1:{origins[0]}
listen idle
 bind 127.0.0.1:{ports['idle']}
 server s 127.0.0.1:{origins[1]}
""")
    return Proxy(["haproxy", "-db", "-f", path], ports)


def stream(port: int, gigabytes: int) -> None:
    room = bytearray(1 << 20)
    with socket.create_connection(("127.0.0.1", port)) as sock:
        sock.sendall(b"GET %d" % (gigabytes * 1024))
        while sock.recv_into(room):
            pass


def short(port: int, count: int, words: bytes) -> None:
    def run() -> None:
        for _ in range(count // 4):
            with socket.create_connection(("127.0.0.1", port)) as sock:
                sock.sendall(words)
                while sock.recv(100):
                    pass
    threads = [threading.Thread(target=run) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


class Keeper:
    """A server that accepts, and says nothing."""

    def __init__(self) -> None:
        self.socks: list[socket.socket] = []
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=2 * IDLE)
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            self.socks.append(self.listener.accept()[0])

    def idle_kib(self, proxy: Proxy) -> float:
        """What the proxy holds for each connection that is open and silent."""
        before, there = proxy.memory_kib(), len(self.socks)
        clients = [socket.create_connection(("127.0.0.1", proxy.ports["idle"])) for _ in range(IDLE)]
        until(lambda: len(self.socks) >= there + IDLE, f"{IDLE} are there")
        each = (proxy.memory_kib() - before) / IDLE
        for sock in clients:
            sock.close()
        return each


def measure(proxies: dict[str, Proxy], keeper: Keeper, args: argparse.Namespace) -> dict[str, dict[str, list[float]]]:
    """What each proxy costs, by what is measured."""
    def cost(proxy, unit, task):
        before = proxy.cpu_s()
        task(proxy.ports)
        return (proxy.cpu_s() - before) * unit

    found = {}
    for what, unit, task in (
            ("ms a GB", 1e3 / args.gigabytes, lambda ports: stream(ports["plain"], args.gigabytes)),
            ("us a connection", 1e6 / args.connections, lambda ports: short(ports["plain"], args.connections, b"x")),
            ("us a connection by name", 1e6 / args.connections,
             lambda ports: short(ports["named"], args.connections, HELLO))):
        found[what] = paired.run_rounds({who: functools.partial(cost, proxy, unit, task) for who, proxy in proxies.items()},
                                        args.rounds)
    found["KiB an idle one"] = {who: [keeper.idle_kib(proxy)] for who, proxy in proxies.items()}
    return found


def cell(values: list[float]) -> str:
    digits = 0 if min(values) > 20 else 1
    spread = f" ({min(values):.{digits}f} to {max(values):.{digits}f})" if len(values) > 1 else ""
    return f"{statistics.median(values):.{digits}f}{spread}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("edge")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--connections", type=int, default=400)
    parser.add_argument("--gigabytes", type=int, default=1)
    args = parser.parse_args()
    server, keeper = Server(serve), Keeper()
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        origins = server.port, keeper.port
        proxies = {"ours": edge(args.edge, folder, origins, 32), "ours, copying": edge(args.edge, folder, origins, 0),
                   "HAProxy": haproxy(folder, origins, ""),
                   "HAProxy, splice-auto": haproxy(folder, origins, "option splice-auto")}
        try:
            found = measure(proxies, keeper, args)
        finally:
            for proxy in proxies.values():
                proxy.stop()
    print("| | " + " | ".join(found) + " |\n" + "| --- " * (1 + len(found)) + "|")
    for who in proxies:
        print(f"| {who} | " + " | ".join(cell(values[who]) for values in found.values()) + " |")
    for peer in ("HAProxy", "HAProxy, splice-auto"):
        ratios = (paired.ratio_text(values["ours"], values[peer]) if len(values[peer]) >= paired.MIN_ROUNDS else ""
                  for values in found.values())
        print(f"| ratio to {peer} | " + " | ".join(ratios) + " |")


if __name__ == "__main__":
    main()
