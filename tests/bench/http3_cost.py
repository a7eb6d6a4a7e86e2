#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures CPU time per HTTP/3 request for the edge and for Debian 13's nginx, in paired rounds.

    tests/bench/http3_cost.py REFEREE_DIRECTORY [--build DIRECTORY] [--debian13-build DIRECTORY] [--root DIRECTORY]

Each server runs one worker on core 0. The clients (gtlsclient) and the origin run on core 1. The origin and the servers'
configurations are those of the other proxy benchmarks, with HTTP/3 added. docs/reference/performance.md has the method."""
import argparse
import contextlib
import functools
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile

import paired
from servers import HERE, edit_spec, loader, prepare_tls, read_spec, write_spec

# name: path, body size, requests per round, target ratio
SCENARIOS = {
    "hit-1k": ("/c/1k", 1024, 8000, 0.8),
    "hit-100k": ("/c/100k", 102400, 400, 0.9),
    "proxy-1k": ("/p/1k", 1024, 4000, 1.0),
}
CLIENT = ["taskset", "-c", "1", "gtlsclient", "--exit-on-all-streams-close", "--timeout=10s", "--groups=-GROUP-ALL:+GROUP-X25519",
          "--ciphers=NORMAL:-VERS-ALL:+VERS-TLS1.3:-CIPHER-ALL:+AES-128-GCM"]


def write_specs(args: argparse.Namespace, work: pathlib.Path) -> list[pathlib.Path]:
    nginx = {"ssl http2 backlog=4096;": "ssl; listen 127.0.0.1:@HTTPS@ quic reuseport; quic_gso on; "
                                        f"http3_max_concurrent_streams {args.streams}; http3_stream_buffer_size 128k;"}
    edge = {"tls: {": "http3: true, tls: {", "pools:": f"http3: {{max_streams: {args.streams}}}\npools:"}
    builds = {"meridian": [f"{args.build}/bin/meridian-edge"]}
    if args.debian13_build:
        builds["meridian-debian13"] = [*loader(args.root), f"{args.debian13_build}/bin/meridian-edge"]
    peer = read_spec(args.referee / "edge/targets/nginx.json", program=[*loader(args.root), f"{args.root}/usr/sbin/nginx"])
    specs = [edit_spec(read_spec(HERE / "meridian-edge.json", name, program), edge) for name, program in builds.items()]
    return [write_spec(spec, work) for spec in (edit_spec(peer, nginx), *specs)]


def client_command(target, path: str, *options: str) -> list[str]:
    port = target.ports["https"]
    return [*CLIENT, *options, "127.0.0.1", str(port), f"https://localhost:{port}{path}"]


def check_status(target, path: str) -> None:
    """Sends one request, which also fills the cache."""
    log = subprocess.run(client_command(target, path, "--no-quic-dump", "--no-http-dump"), capture_output=True, text=True).stderr
    if "[:status: 200]" not in log:
        sys.exit(f"{target.name}: {path} did not return 200:\n{log[-2000:]}")


def bytes_written(process: subprocess.Popen) -> int:
    """Waits for the process to exit. The count does not include sendmsg()."""
    os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
    count = int(pathlib.Path(f"/proc/{process.pid}/io").read_text().split("wchar:")[1].split()[0])
    process.wait()
    return count


def load(target, path: str, size: int, connections: int, requests: int) -> None:
    """Sends `requests` on each connection. A quiet gtlsclient reports nothing, so it downloads to /dev/null, and the kernel's
    count of the bytes that it wrote must equal the size of all bodies. An error page or a truncated body changes that count."""
    with tempfile.TemporaryDirectory(prefix="bench-") as downloads:
        pathlib.Path(downloads, os.path.basename(path)).symlink_to(os.devnull)
        command = client_command(target, path, "--quiet", f"--download={downloads}", f"--nstreams={requests}")
        clients = [subprocess.Popen(command) for _ in range(connections)]
        received = [bytes_written(client) for client in clients]
    if any(client.returncode for client in clients) or set(received) != {requests * size}:
        sys.exit(f"{target.name}: {path}: each client must receive {requests * size} bytes and exit with 0; they received {received}")


def measure(scenario: str, specs: list[pathlib.Path], args: argparse.Namespace, work: pathlib.Path) -> dict[str, list[float]]:
    """Returns each server's CPU time per request in each round, in microseconds."""
    import edge_bench
    path, size, total, _ = SCENARIOS[scenario]
    requests = total // args.connections

    def cost_us(target) -> float:
        before = paired.cpu_ns(target.pids())
        load(target, path, size, args.connections, requests)
        return (paired.cpu_ns(target.pids()) - before) / 1000 / (requests * args.connections)

    with contextlib.ExitStack() as stack:
        port = edge_bench.free_port()
        origin = stack.enter_context(subprocess.Popen(["taskset", "-c", "1", work / "origin", str(port)]))
        stack.callback(origin.terminate)
        edge_bench.wait_port(port, origin)
        targets = []
        for spec in specs:
            targets.append(edge_bench.Target(spec, port, work / "cert.pem", work / "key.pem", "", ""))
            stack.callback(targets[-1].stop)
            check_status(targets[-1], path)
            load(targets[-1], path, size, args.connections, requests // 10 + 1)
        if scenario.startswith("hit"):
            origin.terminate()  # A cache miss now fails.
        return paired.run_rounds({target.name: functools.partial(cost_us, target) for target in targets}, args.rounds)


def run(args: argparse.Namespace, work: pathlib.Path) -> None:
    sys.path.append(str(args.referee / "edge"))
    subprocess.run(["ip", "link", "set", "lo", "mtu", "1500"], check=True)
    subprocess.run(["cc", "-O2", "-o", work / "origin", args.referee / "edge/origin.c"], check=True)
    prepare_tls(work)
    specs = write_specs(args, work)
    print(f"{args.connections} connections with {args.streams} streams each; median (95% interval) of {args.rounds} rounds\n\n"
          "| Scenario | Build | Meridian, µs | nginx, µs | Ratio | Target |\n" + "| --- " * 6 + "|")
    for scenario in args.scenario or SCENARIOS:
        costs = measure(scenario, specs, args, work)
        nginx = costs.pop("nginx")
        for name, edge in costs.items():
            print(f"| {scenario} | {name} | {statistics.median(edge):.1f} | {statistics.median(nginx):.1f} "
                  f"| {paired.ratio_text(edge, nginx)} | {SCENARIOS[scenario][3]} |", flush=True)


def absolute(text: str) -> pathlib.Path:
    return pathlib.Path(text).resolve()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("referee", type=absolute)
    parser.add_argument("--build", type=absolute, default=HERE.parents[1] / "build/release", help="a build for this host")
    parser.add_argument("--debian13-build", type=absolute, help="also measure this build, with the libraries of --root")
    parser.add_argument("--root", type=absolute, default=HERE.parents[1] / "build/debian13-peers",
                        help="a Debian 13 root that contains nginx; created with mmdebstrap if it does not exist")
    parser.add_argument("--scenario", action="append", choices=SCENARIOS)
    parser.add_argument("--rounds", type=int, default=21)
    parser.add_argument("--connections", type=int, default=8)
    parser.add_argument("--streams", type=int, default=16, help="concurrent requests per connection")
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if not args.isolated:
        if not args.root.exists():
            args.root.parent.mkdir(parents=True, exist_ok=True)
            subprocess.run(["mmdebstrap", "--variant=extract", "--include=nginx,haproxy", "trixie", args.root], check=True)
        isolate = HERE.parent / "e2e/run_isolated"
        os.execv(isolate, [isolate, sys.executable, "-B", *sys.argv, "--isolated"])
    with tempfile.TemporaryDirectory(prefix="bench-") as directory:
        run(args, pathlib.Path(directory))


if __name__ == "__main__":
    main()
