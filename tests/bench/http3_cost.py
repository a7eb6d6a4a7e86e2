#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures CPU time per HTTP/3 request for the edge and for Debian 13's nginx, in alternating rounds.

    tests/bench/http3_cost.py REFEREE_DIRECTORY [--build DIRECTORY] [--debian13-build DIRECTORY] [--root DIRECTORY]

Each server runs one worker on core 0. The clients (gtlsclient) and the origin run on core 1. The origin and the servers'
configurations are those of the other proxy benchmarks, with HTTP/3 added. docs/reference/performance.md has the method."""
import argparse
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
# name: path, body size, requests per round, target ratio
SCENARIOS = {
    "hit-1k": ("/c/1k", 1024, 48000, 0.8),
    "hit-100k": ("/c/100k", 102400, 3200, 0.9),
    "proxy-1k": ("/p/1k", 1024, 24000, 1.0),
}
CLIENT = ["taskset", "-c", "1", "gtlsclient", "--exit-on-all-streams-close", "--timeout=10s", "--groups=-GROUP-ALL:+GROUP-X25519",
          "--ciphers=NORMAL:-VERS-ALL:+VERS-TLS1.3:-CIPHER-ALL:+AES-128-GCM"]


def loader(root: pathlib.Path) -> list[str]:
    """The command prefix that runs a program with the root's shared libraries."""
    path = next(root.glob("usr/lib/*-linux-gnu/ld-linux*.so.?"))
    return [str(path), "--library-path", str(path.parent)]


def write_spec(path: pathlib.Path, base: pathlib.Path, program: list[str], edits: dict[str, str]) -> pathlib.Path:
    """Writes a copy of the target file `base`, with another program and with text replaced in its configuration."""
    spec = json.loads(base.read_text())
    [(name, lines)] = spec["files"].items()
    text = "\n".join(lines)
    for old, new in edits.items():
        if old not in text:
            sys.exit(f"{base} does not contain '{old}': update {__file__}")
        text = text.replace(old, new)
    path.write_text(json.dumps({"name": path.stem, "start": program + spec["start"][1:], "files": {name: text}}))
    return path


def write_specs(args: argparse.Namespace, work: pathlib.Path) -> list[pathlib.Path]:
    nginx = {"ssl http2 backlog=4096;": "ssl; listen 127.0.0.1:@HTTPS@ quic reuseport; quic_gso on; "
                                        f"http3_max_concurrent_streams {args.streams}; http3_stream_buffer_size 128k;"}
    edge = {"tls: {": "http3: true, tls: {", "pools:": f"http3: {{max_streams: {args.streams}}}\npools:"}
    builds = {"meridian": [f"{args.build}/bin/meridian-edge"]}
    if args.debian13_build:
        builds["meridian-debian13"] = [*loader(args.root), f"{args.debian13_build}/bin/meridian-edge"]
    return [write_spec(work / "nginx.json", args.referee / "edge/targets/nginx.json",
                       [*loader(args.root), f"{args.root}/usr/sbin/nginx"], nginx),
            *(write_spec(work / f"{name}.json", HERE / "meridian-edge.json", program, edge) for name, program in builds.items())]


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
    costs: dict[str, list[float]] = {spec.stem: [] for spec in specs}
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
        for _ in range(args.rounds):
            for target in targets:
                before = edge_bench.cpu_seconds(target.pids())
                load(target, path, size, args.connections, requests)
                costs[target.name].append((edge_bench.cpu_seconds(target.pids()) - before) * 1e6 / (requests * args.connections))
            targets.reverse()
    return costs


def cell(values: list[float], digits: int) -> str:
    return f"{statistics.median(values):.{digits}f} ({min(values):.{digits}f} to {max(values):.{digits}f})"


def run(args: argparse.Namespace, work: pathlib.Path) -> None:
    sys.path.append(str(args.referee / "edge"))
    for command in (["ip", "link", "set", "lo", "mtu", "1500"],
                    ["cc", "-O2", "-o", "origin", args.referee / "edge/origin.c"],
                    "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=localhost "
                    "-keyout key.pem -out cert.pem".split()):
        subprocess.run(command, cwd=work, check=True, capture_output=True)
    (work / "openssl.cnf").touch()
    os.environ["OPENSSL_CONF"] = str(work / "openssl.cnf")
    specs = write_specs(args, work)
    print(f"{args.connections} connections with {args.streams} streams each; median (range) of {args.rounds} rounds\n\n"
          "| Scenario | Build | Meridian, µs | nginx, µs | Ratio | Target |\n" + "| --- " * 6 + "|")
    for scenario in args.scenario or SCENARIOS:
        costs = measure(scenario, specs, args, work)
        nginx = costs.pop("nginx")
        for name, edge in costs.items():
            ratios = [ours / theirs for ours, theirs in zip(edge, nginx)]
            print(f"| {scenario} | {name} | {cell(edge, 1)} | {cell(nginx, 1)} | {cell(ratios, 2)} | {SCENARIOS[scenario][3]} |",
                  flush=True)


def absolute(text: str) -> pathlib.Path:
    return pathlib.Path(text).resolve()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("referee", type=absolute)
    parser.add_argument("--build", type=absolute, default=HERE.parents[1] / "build/release", help="a build for this host")
    parser.add_argument("--debian13-build", type=absolute, help="also measure this build, with the libraries of --root")
    parser.add_argument("--root", type=absolute, default=HERE.parents[1] / "build/debian13-nginx",
                        help="a Debian 13 root that contains nginx; created with mmdebstrap if it does not exist")
    parser.add_argument("--scenario", action="append", choices=SCENARIOS)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--connections", type=int, default=8)
    parser.add_argument("--streams", type=int, default=16, help="concurrent requests per connection")
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if not args.isolated:
        if not args.root.exists():
            args.root.parent.mkdir(parents=True, exist_ok=True)
            subprocess.run(["mmdebstrap", "--variant=extract", "--include=nginx", "trixie", args.root], check=True)
        isolate = HERE.parent / "e2e/run_isolated"
        os.execv(isolate, [isolate, sys.executable, "-B", *sys.argv, "--isolated"])
    with tempfile.TemporaryDirectory(prefix="bench-") as directory:
        run(args, pathlib.Path(directory))


if __name__ == "__main__":
    main()
