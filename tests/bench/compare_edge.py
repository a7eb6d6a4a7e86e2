# SPDX-License-Identifier: Apache-2.0
"""The proxies and the load of compare.py."""
import argparse
import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import time

import edge_bench
import production
from servers import edit_spec, loader, meridian_specs, prepare_tls, read_spec, run, write_spec

MAX_LOAD_S = 600
# The harness's scenario on which each of ours is based. Its tls-handshake is not a full handshake, because wrk resumes sessions.
BASES = {name: name for name in edge_bench.SCENARIOS if not name.startswith(("idle", "tls-handshake"))} | {
    "tls-full-handshake": "tls-handshake", "tls-resumed-handshake": "tls-handshake", "production": "tls-proxy-1k",
    "h1-file-1k": "h1-hit-1k", "h1-file-100k": "h1-hit-1k", "h1-file-10m": "h1-hit-1k", "tls-file-10m": "tls-hit-1k"}
FILE_SIZES = {"1k": 1 << 10, "100k": 100 << 10, "10m": 10 << 20}


class Wrk:
    """Keeps one wrk process and pauses it between rounds, so that no round includes the opening of its connections.
    wrk reports only a total, so a round's share of the requests is its share of the bytes that wrk has read."""

    def __init__(self, name: str, arguments: list[str], stack: contextlib.ExitStack) -> None:
        self.name = name
        command = ["taskset", "-c", "1", "wrk", "-t1", f"-d{MAX_LOAD_S}s", "--timeout", "10s", *arguments]
        self.process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
        stack.callback(self.process.kill)
        self.process.send_signal(signal.SIGSTOP)

    def bytes_read(self) -> int:
        return int(pathlib.Path(f"/proc/{self.process.pid}/io").read_text().split()[1])

    def send(self, seconds: float) -> int:
        before = self.bytes_read()
        self.process.send_signal(signal.SIGCONT)
        time.sleep(seconds)
        self.process.send_signal(signal.SIGSTOP)
        return self.bytes_read() - before

    def finish(self) -> float:
        # The main thread must receive SIGINT, which is only certain while the process runs.
        self.process.send_signal(signal.SIGCONT)
        time.sleep(0.02)
        self.process.send_signal(signal.SIGINT)
        os.waitid(os.P_PID, self.process.pid, os.WEXITED | os.WNOWAIT)
        total = self.bytes_read()
        report = self.process.communicate()[0]
        if re.search(r"Non-2xx|(connect|read|write) [1-9]", report):
            sys.exit(f"{self.name}: requests failed:\n{report}")
        return total / int(re.findall(r"(\d+) requests in", report)[0])


class H2load:
    def __init__(self, name: str, url: str, handshakes: bool) -> None:
        self.name, self.url, self.handshakes = name, url, handshakes

    def send(self, seconds: float) -> int:
        if not self.handshakes:
            return self.request("-c8", "-m32", f"-D{seconds * 3000:.0f}ms")  # longer, because each run opens 8 connections
        deadline, count = time.monotonic() + seconds, 0
        while time.monotonic() < deadline:
            count += self.request("--h1", "-c32", "-n32", "-Hconnection: close")
        return count

    def request(self, *options: str) -> int:
        report = run("taskset", "-c", "1", "h2load", "-t1", "--groups=X25519:P-256", *options, self.url)
        if " 0 failed, 0 errored" not in report or " 0 3xx, 0 4xx, 0 5xx" not in report:
            sys.exit(f"{self.name}: requests failed:\n{report}")
        return int(re.findall(r"(\d+) succeeded", report)[0])

    def finish(self) -> float:
        return 1


def serve_file(spec: dict, name: str) -> dict:
    """Adds the static file /f/NAME to the edge or nginx."""
    nginx = {"location /p/": "location /f/ { root @DIR@/www; sendfile on; tcp_nopush on; open_file_cache_valid 1s; } location /p/"}
    edge = {"    routes:": "    routes:\n      - {path: {prefix: /f/}, files: {root: '@DIR@/www'}}"}
    spec = edit_spec(spec, nginx if spec["name"].startswith("nginx") else edge)
    spec["files"][f"www/f/{name}"] = "x" * FILE_SIZES[name]
    return spec


class Bench:
    scenarios = tuple(BASES)

    def __init__(self, args: argparse.Namespace, work: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.args, self.work, self.tls_files = args, work, prepare_tls(work)
        for name in ("origin", "floor"):
            run("cc", "-O2", "-o", work / name, args.harness / f"edge/{name}.c")
        os.environ["BENCH_FLOOR"] = str(work / "floor")
        self.origin_port = edge_bench.free_port()
        origin = stack.enter_context(subprocess.Popen(["taskset", "-c", "1", work / "origin", str(self.origin_port)]))
        stack.callback(origin.terminate)
        edge_bench.wait_port(self.origin_port, origin)

    def peer_spec(self, peer: str, target_file: str, command: list[str]) -> dict:
        version = subprocess.check_output([*command, "-v"], stderr=subprocess.STDOUT, text=True)
        return read_spec(self.args.harness / "edge/targets" / target_file, peer + "-" + re.findall(r"\d+\.\d+", version)[0], command)

    def specs(self, scenario: str) -> list[dict]:
        specs = meridian_specs("meridian-edge.json", "meridian-edge", self.args.build)
        for peer in ("nginx", "haproxy"):
            specs.append(self.peer_spec(peer, f"{peer}.json", [peer]))
            newer = [[*loader(root), f"{root}/usr/sbin/{peer}"] for root in self.args.root]
            newer.append(os.environ.get(f"BENCH_{peer.upper()}_NEW", "").split())
            specs += [self.peer_spec(peer, f"{peer}-new.json", command) for command in newer if command]
        if scenario == "h1-proxy-1k":
            specs.append(read_spec(self.args.harness / "edge/targets/floor.json"))
        if file := scenario.partition("-file-")[2]:
            return [serve_file(spec, file) for spec in specs if not spec["name"].startswith("haproxy")]
        return [production.configure(spec) for spec in specs] if scenario == "production" else specs

    def start(self, spec: dict, scenario: str, stack: contextlib.ExitStack) -> edge_bench.Target:
        if scenario == "production" and spec["name"].startswith("meridian"):
            spec = production.start_cluster(spec, self.args.host_build, stack)
        target = edge_bench.Target(write_spec(spec, self.work), self.origin_port, *self.tls_files, self.args.host_build)
        stack.callback(target.stop)
        edge_bench.check(target, BASES[scenario])
        if scenario == "production":
            production.check(target)
        return target

    def load(self, target: edge_bench.Target, scenario: str, stack: contextlib.ExitStack) -> Wrk | H2load:
        tool, listener, path, extra = edge_bench.SCENARIOS[BASES[scenario]]
        if file := scenario.partition("-file-")[2]:
            path, extra = f"/f/{file}", {"connections": 4 if file == "10m" else 64}
        url = f"{listener}://127.0.0.1:{target.ports[listener]}{path}"
        if tool == "h2load" or scenario == "tls-full-handshake":
            return H2load(target.name, url, handshakes=tool != "h2load")
        options = [f"-c{extra.get('connections', 64)}", *(f"-H{header}" for header in extra.get("headers", []))]
        if scenario == "production":
            options.append(f"-s{target.dir}/requests.lua")
        return Wrk(target.name, [*options, url], stack)
