#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""How well requests are spread: twenty servers, two of them ten times slower; p50, p99 and what the slow ones got, for
each of our ways to choose, beside nginx and HAProxy. Real processes, real sockets; the servers only wait.

    tests/bench/balance_quality.py --build build/release [--rate 600] [--seconds 10] [--warm 2]

A server serves SLOTS requests at a time, each in 20 ms (the slow ones: 200 ms); more wait in line. So at 600/s the fast
ones are at 8% and a slow one, were it given a twentieth, at 75%. Requests come as a Poisson process, with the same seed for
all, each with one of 2000 users (for hashing). Those with "outliers" compare latencies each ten seconds: let them warm
for 12."""
import argparse
import asyncio
import collections
import contextlib
import json
import multiprocessing
import pathlib
import random
import signal
import socket
import subprocess
import tempfile

SERVERS, SLOW, SLOTS, FAST_S, SLOW_S, USERS = 20, (3, 11), 8, 0.02, 0.2, 2000


def free_ports(n: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        socks = [stack.enter_context(socket.socket()) for _ in range(n)]
        for sock in socks:
            sock.bind(("127.0.0.1", 0))
        return [sock.getsockname()[1] for sock in socks]


# ---- the servers --------------------------------------------------------------------------------------------------------

async def serve(ports: list[int], ready) -> None:
    def handler(n: int):
        slots, wait_s = asyncio.Semaphore(SLOTS), SLOW_S if n in SLOW else FAST_S
        answer = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n%02d" % n

        async def on_client(reader, writer):
            with contextlib.suppress(asyncio.IncompleteReadError, ConnectionError):
                while True:
                    await reader.readuntil(b"\r\n\r\n")
                    async with slots:
                        await asyncio.sleep(wait_s)
                    writer.write(answer)
            writer.close()
        return on_client

    for n, port in enumerate(ports):
        await asyncio.start_server(handler(n), "127.0.0.1", port, backlog=512)
    ready.set()
    await asyncio.Event().wait()


def servers_run(ports: list[int], ready) -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    asyncio.run(serve(ports, ready))


# ---- the clients --------------------------------------------------------------------------------------------------------

class Load:
    def __init__(self, port: int, rate: float, seconds: float, warm_s: float):
        self.port, self.rate, self.seconds, self.warm_s = port, rate, seconds, warm_s
        self.idle, self.times, self.shares, self.errors = [], [], collections.Counter(), 0

    async def one(self, user: int, counts: bool) -> None:
        begun = asyncio.get_running_loop().time()
        try:
            reader, writer = self.idle.pop() if self.idle else await asyncio.open_connection("127.0.0.1", self.port)
            writer.write(b"GET / HTTP/1.1\r\nHost: a.example\r\nX-User: u%d\r\n\r\n" % user)
            head = await reader.readuntil(b"\r\n\r\n")
            if b" 200 " not in head:
                raise ConnectionError
            body = await reader.readexactly(2)
            self.idle.append((reader, writer))
        except (OSError, asyncio.IncompleteReadError):
            self.errors += counts
            return
        if counts:
            self.times.append(asyncio.get_running_loop().time() - begun)
            self.shares[int(body)] += 1

    async def run(self) -> None:
        rng, loop, tasks = random.Random(1), asyncio.get_running_loop(), set()
        begun = at = loop.time()
        while at < begun + self.warm_s + self.seconds:
            at += rng.expovariate(self.rate)
            await asyncio.sleep(max(0, at - loop.time()))
            task = asyncio.create_task(self.one(rng.randrange(USERS), at > begun + self.warm_s))
            tasks.add(task)
            task.add_done_callback(tasks.discard)
        await asyncio.wait(tasks, timeout=30) if tasks else None
        for _, writer in self.idle:
            writer.close()

    def row(self) -> str:
        times, total = sorted(self.times), sum(self.shares.values())
        fast = [self.shares[n] for n in range(SERVERS) if n not in SLOW]
        slow = [self.shares[n] for n in SLOW]
        ms = [f"{times[int(len(times) * part)] * 1000:.0f}" for part in (0.5, 0.9, 0.99)]
        return " | ".join(ms + [" and ".join(f"{100 * n / total:.1f}" for n in slow),
                                f"{100 * min(fast) / total:.1f} to {100 * max(fast) / total:.1f}", str(self.errors)])


# ---- the proxies --------------------------------------------------------------------------------------------------------

def ours(build: pathlib.Path, pool: dict):
    def command(folder: pathlib.Path, port: int, ports: list[int]):
        config = {
            "node": {"name": "n", "region": "r"}, "workers": 2,
            "listeners": [{"name": "http", "address": f"127.0.0.1:{port}"}],
            "pools": [{"name": "p", "max_idle_connections": 64, **pool,
                       "origins": [{"address": f"127.0.0.1:{at}"} for at in ports]}],
            "services": [{"name": "s", "hosts": ["*"], "routes": [{"path": {"prefix": "/"}, "proxy": {"pool": "p"}}]}]}
        (folder / "edge.yaml").write_text(json.dumps(config))
        return [str(build / "bin" / "meridian-edge"), str(folder / "edge.yaml")]
    return command


def nginx(way: str, zone: bool):
    def command(folder: pathlib.Path, port: int, ports: list[int]):
        servers = "".join(f"server 127.0.0.1:{at} max_fails=0;" for at in ports)
        (folder / "nginx.conf").write_text(
            f"daemon off; worker_processes 2; pid {folder}/pid; error_log {folder}/error.log;"
            "events { worker_connections 4096; } http { access_log off;"
            f"client_body_temp_path {folder}/a; proxy_temp_path {folder}/b; fastcgi_temp_path {folder}/c;"
            f"uwsgi_temp_path {folder}/d; scgi_temp_path {folder}/e;"
            f"upstream p {{ {'zone p 1m;' if zone else ''} {way} {servers} keepalive 256; }}"
            f"server {{ listen 127.0.0.1:{port} reuseport; keepalive_requests 1000000; location / {{"
            "proxy_pass http://p; proxy_http_version 1.1; proxy_set_header Connection ''; } } }")
        return ["nginx", "-c", str(folder / "nginx.conf")]
    return command


def haproxy(way: str):
    def command(folder: pathlib.Path, port: int, ports: list[int]):
        servers = "\n".join(f" server s{n} 127.0.0.1:{at}" for n, at in enumerate(ports))
        (folder / "haproxy.cfg").write_text(
            "global\n nbthread 2\ndefaults\n mode http\n timeout connect 5s\n timeout client 30s\n timeout server 30s\n"
            f" http-reuse safe\nfrontend f\n bind 127.0.0.1:{port}\n default_backend b\nbackend b\n {way}\n{servers}\n")
        return ["haproxy", "-db", "-q", "-f", str(folder / "haproxy.cfg")]
    return command


def contenders(build: pathlib.Path) -> dict:
    key, slow = {"key": "$header_x_user"}, {"outlier_detection": {"latency": {}}}
    return {
        "round_robin": ours(build, {"balance": "round_robin"}),
        "least_connections": ours(build, {"balance": "least_connections"}),
        "random_two": ours(build, {"balance": "random_two"}),
        "hash, ring, 125%": ours(build, {"balance": "hash", "hash": key}),
        "hash, ring, 125%, floor 0": ours(build, {"balance": "hash", "hash": {**key, "load_floor": 0}}),
        "hash, maglev, 125%, floor 0": ours(
            build, {"balance": "hash", "hash": {**key, "table": "maglev", "load_floor": 0}}),
        "hash, ring, no bound": ours(build, {"balance": "hash", "hash": {**key, "load_factor": 0}}),
        "round_robin, outliers": ours(build, {"balance": "round_robin", **slow}),
        "least_connections, outliers": ours(build, {"balance": "least_connections", **slow}),
        "hash, ring, no bound, outliers": ours(build, {"balance": "hash", "hash": {**key, "load_factor": 0}, **slow}),
        "nginx round robin": nginx("", True),
        "nginx least_conn": nginx("least_conn;", False),
        "nginx least_conn, zone": nginx("least_conn;", True),
        "nginx random two least_conn, zone": nginx("random two least_conn;", True),
        "nginx hash consistent, zone": nginx("hash $http_x_user consistent;", True),
        "HAProxy roundrobin": haproxy("balance roundrobin"),
        "HAProxy leastconn": haproxy("balance leastconn"),
        "HAProxy random(2)": haproxy("balance random(2)"),
        "HAProxy hash consistent, 125%": haproxy(
            "balance hdr(X-User)\n hash-type consistent\n hash-balance-factor 125"),
    }


async def until_open(port: int) -> None:
    for _ in range(200):
        with contextlib.suppress(OSError):
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            writer.write(b"GET / HTTP/1.1\r\nHost: a.example\r\nConnection: close\r\n\r\n")
            answer = await reader.read()
            writer.close()
            if b" 200 " in answer:
                return
        await asyncio.sleep(0.05)
    raise SystemExit("it does not come up")


def measure(command, ports: list[int], *load_as: float) -> str:
    with tempfile.TemporaryDirectory() as name:
        port = free_ports(1)[0]
        with open(pathlib.Path(name) / "log", "wb") as log:
            process = subprocess.Popen(command(pathlib.Path(name), port, ports), stdout=log, stderr=log)
        try:
            load = Load(port, *load_as)

            async def run():
                await until_open(port)
                await load.run()
            asyncio.run(run())
            return load.row()
        finally:
            process.terminate()
            process.wait(20)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--build", type=pathlib.Path, required=True)
    parser.add_argument("--rate", type=float, default=600)
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--warm", type=float, default=2)
    parser.add_argument("--only", default="")
    args = parser.parse_args()
    ports, ready = free_ports(SERVERS), multiprocessing.Event()
    servers = multiprocessing.Process(target=servers_run, args=(ports, ready), daemon=True)
    servers.start()
    ready.wait(10)
    print("| | p50, ms | p90 | p99 | each slow one, % | each fast one, % | errors |\n" + "| --- " * 7 + "|")
    try:
        for name, command in contenders(args.build.resolve()).items():
            if args.only in name:
                print(f"| {name} | {measure(command, ports, args.rate, args.seconds, args.warm)} |", flush=True)
    finally:
        servers.terminate()


if __name__ == "__main__":
    main()
