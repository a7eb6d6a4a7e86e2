# SPDX-License-Identifier: Apache-2.0
"""Node, curl, gRPC and Chromium keep their connections, and still follow a drain and its end. They resolve through
unbound, which sends no client subnet. With -s, the test prints how long each took."""
import contextlib
import subprocess
import time

import grpc_play
from browser import Page
from clients import dig
from cluster import WWW, ZONE_NAME, Cluster
from etc_files import with_etc
from keep_alive import short_ttl
from wait import until

RESOLVER = "127.0.9.53"
UNBOUND = """\
server:
  interface: {resolver}
  outgoing-interface: 127.0.9.54
  username: ""
  chroot: ""
  directory: "{folder}"
  pidfile: ""
  use-syslog: no
  module-config: iterator
  do-not-query-localhost: no
stub-zone:
  name: "{zone}"
  stub-addr: {gtm}
"""
FETCH = """{
  window.seen = [];
  setInterval(() => fetch("/", {cache: "no-store"}).then((response) => response.text())
    .then((text) => seen.push(text.split(/[= ]/)[1]), (error) => seen.push(error.message)), 500);
}"""


@contextlib.contextmanager
def running(command: list, output):
    with open(output, "w") as file:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file)
    try:
        yield
    finally:
        process.kill()
        process.wait()


def test_real_clients_leave_and_return(tmp_path):
    cluster, play = Cluster(tmp_path), grpc_play.install()
    with contextlib.ExitStack() as stack:
        server = grpc_play.Server(play, "serve")
        stack.callback(server.stop)
        stack.callback(cluster.stop)
        for region in ("eu-west", "us-east"):
            cluster.add_region(region, 1)
        cluster.add_gtm("gtm-1")
        for edge in cluster.edges.values():
            edge.config["pools"].append({"name": "grpc", "protocol": "http2", "origins": [{"address": server.address}]})
            edge.config["services"][0]["routes"].append({"path": {"prefix": "/meridian.Play/"}, "proxy": {"pool": "grpc"}})
        short_ttl(cluster, ttl="5s").start().settle()
        (tmp_path / "unbound.conf").write_text(UNBOUND.format(
            resolver=RESOLVER, folder=tmp_path, zone=ZONE_NAME, gtm=cluster.dns("gtm-1").replace(":", "@")))
        stack.enter_context(running(["unbound", "-d", "-c", tmp_path / "unbound.conf"], tmp_path / "unbound.log"))
        until(lambda: dig(f"{RESOLVER}:53", WWW, "A").status == "NOERROR", "unbound answers")

        prefix = with_etc(tmp_path, resolv_conf=f"nameserver {RESOLVER}\n")
        curl = ["curl", "-q", "-s", "--noproxy", "*", "--rate", "2/s", "--cacert", cluster.authority.ca, "-o", "/dev/null",
                "-w", "%{stderr}%{remote_ip}%{errormsg}\n"]
        commands = {
            "node": ["node", play.parent / "busy.js", "http", WWW, str(cluster.ports.http)],
            "grpc": ["node", play.parent / "busy.js", "grpc", WWW, str(cluster.ports.http)],
            "curl-h1": [*curl, "--fail", "--http1.1", f"https://{WWW}:{cluster.ports.https}/#[1-2000]"],
            "curl-h2": [*curl, "--fail", "--http2", f"https://{WWW}:{cluster.ports.https}/#[1-2000]"],
        }
        page = stack.enter_context(Page(prefix, ["--ignore-certificate-errors"]))
        page.goto(f"https://{WWW}:{cluster.ports.https}/")
        page.evaluate(FETCH)
        for name, command in commands.items():
            stack.enter_context(running(prefix + command, tmp_path / name))
        regions = {cluster.address[f"{region}-1"]: region for region in cluster.regions}

        def seen() -> dict[str, list[str]]:
            lines = {name: (tmp_path / name).read_text().split("\n")[:-1] for name in commands}
            return {name: [regions.get(line, line) for line in its] for name, its in lines.items()} | {
                "chromium": page.evaluate("seen")}

        def all_reach(region: str) -> None:
            began, took = time.monotonic(), {}

            def have_arrived() -> bool:
                for name, its in seen().items():
                    if its[-1:] == [region]:
                        took.setdefault(name, round(time.monotonic() - began))
                return len(took) == len(commands) + 1

            try:
                until(have_arrived, f"all clients are in {region}", 180, 0.5)
            finally:
                print(region, took)

        all_reach("eu-west")
        for command, region in (("drain", "us-east"), ("undrain", "eu-west")):
            # By then, the clients' own caches have expired, as on any old connection.
            n = len(seen()["node"])
            until(lambda: len(seen()["node"]) > n + 130, "a minute has passed", 180, 1)
            cluster.ctl("gtm-1", command, "region", "eu-west", "--ramp", "0s")
            all_reach(region)
        assert {name: set(its) for name, its in seen().items()} == dict.fromkeys(seen(), set(cluster.regions))
