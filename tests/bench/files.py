#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What a file costs: CPU time of the server for each, beside nginx with its usual advice (sendfile, tcp_nopush,
open_file_cache) and nginx as it comes.

    tests/bench/files.py REFEREE_FOLDER --build FOLDER [--seconds N] [--rounds N] [--only WORD]

One worker on a core, wrk on the other. Start and measure are the referee's."""
import argparse
import importlib.util
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import tempfile

from servers import prepare_tls

SIZES = {"1k": 1 << 10, "100k": 100 << 10, "10m": 10 << 20}
NGINX = """worker_processes 1; pid @DIR@/nginx.pid; error_log @DIR@/error.log;
events { worker_connections 9000; }
http {
  access_log off; types { } default_type text/plain; keepalive_requests 1000000000;
  client_body_temp_path @DIR@/t1; proxy_temp_path @DIR@/t2; fastcgi_temp_path @DIR@/t3; uwsgi_temp_path @DIR@/t4;
  scgi_temp_path @DIR@/t5;
  ssl_certificate @CERT@; ssl_certificate_key @KEY@;
  MORE
  server { listen 127.0.0.1:@HTTP@; listen 127.0.0.1:@HTTPS@ ssl; root ROOT; }
}"""
NGINX_START = ["nginx", "-p", "@DIR@", "-c", "@DIR@/nginx.conf", "-e", "@DIR@/error.log", "-g", "daemon off;"]
EDGE = """node: {name: bench, region: bench}
workers: 1
log: {level: warn}
listeners:
  - {name: http, address: '127.0.0.1:@HTTP@'}
  - {name: https, address: '127.0.0.1:@HTTPS@', tls: {certificates: [{certificate: '@CERT@', key: '@KEY@'}]}}
services:
  - {name: bench, hosts: ['*'], routes: [{path: {prefix: /}, files: {root: 'ROOT'}}]}"""


def referee_module(folder: pathlib.Path):
    spec = importlib.util.spec_from_file_location("edge_bench", folder / "edge_bench.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def targets(work: pathlib.Path) -> list[pathlib.Path]:
    tuned = "sendfile on; tcp_nopush on; open_file_cache max=1000; open_file_cache_valid 1s;"
    specs = {"meridian": (["@BUILD@/bin/meridian-edge", "@DIR@/edge.yaml"], {"edge.yaml": EDGE}),
             "nginx-tuned": (NGINX_START, {"nginx.conf": NGINX.replace("MORE", tuned)}),
             "nginx": (NGINX_START, {"nginx.conf": NGINX.replace("MORE", "")})}
    paths = []
    for name, (start, files) in specs.items():
        paths.append(work / f"{name}.json")
        text = {file: text.replace("ROOT", str(work / "www")) for file, text in files.items()}
        paths[-1].write_text(json.dumps({"name": name, "start": start, "files": text}))
    return paths


def measure(bench, args, work: pathlib.Path, listener: str, size: str) -> None:
    costs: dict[str, list[float]] = {}
    for _ in range(args.rounds):
        for path in targets(work):
            target = bench.Target(path, 0, work / "cert.pem", work / "key.pem", "", os.path.abspath(args.build))
            try:
                load = {"connections": 8 if size == "10m" else 64}
                bench.run_wrk(target, listener, f"/{size}", load, 1)
                before = bench.cpu_seconds(target.pids())
                done, errors, *_ = bench.run_wrk(target, listener, f"/{size}", load, args.seconds)
                if errors:
                    raise SystemExit(f"{target.name}: {errors} errors")
                cost = (bench.cpu_seconds(target.pids()) - before) / max(done, 1) * 1e6
                costs.setdefault(target.name, []).append(cost)
            finally:
                target.stop()
    print(f"{listener} {size}: " + ", ".join(f"{name} {statistics.median(rows):.2f} us" for name, rows in costs.items()),
          flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("referee", type=pathlib.Path)
    parser.add_argument("--build", default=".")
    parser.add_argument("--seconds", type=int, default=2)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", default="", help="cases that have this word: http, 100k")
    args = parser.parse_args()

    bench = referee_module(args.referee)
    work = pathlib.Path(tempfile.mkdtemp(prefix="bench-"))
    try:
        (work / "www").mkdir()
        for path in (work, work / "www"):
            path.chmod(0o755)
        for name, size in SIZES.items():
            (work / "www" / name).write_bytes(os.urandom(size))
        prepare_tls(work)
        for listener in ("http", "https"):
            for size in SIZES:
                if args.only in f"{listener} {size}":
                    measure(bench, args, work, listener, size)
    finally:
        shutil.rmtree(work, ignore_errors=True)


if __name__ == "__main__":
    main()
