# SPDX-License-Identifier: Apache-2.0
"""The two versions under comparison, and a cluster whose members can run either."""
import dataclasses
import functools
import http.client
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess

import pytest
import yaml

from cluster import CLIENTS, WWW, Cluster
from mmdb import write_mmdb
from program import BIN, ROOT, Program, run_tool
from wait import until

EDGE, GTM, CTL = "meridian-edge", "meridian-gtm", "meridianctl"
RELEASES = ("0.1.0", "0.2.0", "0.3.0", "0.4.0")
RELEASE = os.environ.get("MERIDIAN_RELEASED_VERSION")  # the programs cannot tell: 0.2.0 prints 0.1.0
assert RELEASE in RELEASES, f"set MERIDIAN_RELEASED_VERSION to one of {RELEASES}"
FORMER_KEYS = {"state_directory": "state_folder", "upgrade_socket": "takeover", "failback_delay": "return_after",
               "spillover": "room", "propagation_delay": "settle", "observer_timeout": "blind"}
COUNTRIES = {"eu-west": "IE", "us-east": "US", "ap-southeast": "SG"}


def since(release: str) -> bool:
    """Whether the released programs are of this release or a later one."""
    return RELEASES.index(RELEASE) >= RELEASES.index(release)


def only_if(applies: bool):
    """Hides a test from pytest unless it applies to the release. A skip would mean that the machine lacks something."""
    def mark(test):
        test.__test__ = applies
        return test
    return mark


only_previous_release = only_if(RELEASE == RELEASES[-1])  # for a test whose cluster runs both versions at once


@dataclasses.dataclass(frozen=True)
class Version:
    name: str
    bin: pathlib.Path
    source: pathlib.Path

    def __str__(self) -> str:
        return self.name

    def assign(self, member: Program) -> Program:
        """Selects this version for the member's next start."""
        member.program = str(self.bin / pathlib.Path(member.program).name)
        if RELEASE == "0.1.0":
            member.write_config = functools.partial(self.write_config, member)
            member.write_config()
        return member

    def write_config(self, member: Program) -> None:
        Program.write_config(member)
        member.path.write_text(self.with_its_keys(member.path.read_text()))

    def with_its_keys(self, text: str) -> str:
        """Release 0.1.0 knows only the former key names."""
        names = FORMER_KEYS if self is RELEASED and RELEASE == "0.1.0" else {}
        return re.sub(r"\w+(?=:)", lambda key: names.get(key[0], key[0]), text)

    def start(self, member: Program) -> Program:
        member.write_config()
        return self.assign(member).start()

    def run(self, program: str, *words: object, **env: str) -> subprocess.CompletedProcess:
        """Runs a program that may exit with any status."""
        return subprocess.run([self.bin / program, *map(str, words)], env=os.environ | env, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=60)

    def ctl(self, member: Program, *words: object, status: int = 0) -> str:
        """Runs this version's meridianctl against a member."""
        return run_tool(self.bin / CTL, *words, "--admin", "unix:" + member.config["admin"]["socket"],
                        status=status, deadline_s=120)

    def json(self, member: Program, *words: object) -> dict:
        """The first value that a command prints with --json."""
        return json.JSONDecoder().raw_decode(self.ctl(member, *words, "--json"))[0]


def directory_in(variable: str, content: str) -> pathlib.Path:
    assert variable in os.environ, f"{variable} is not set; set it to the directory of the released {content}"
    return pathlib.Path(os.environ[variable]).resolve()


RELEASED = Version("released", directory_in("MERIDIAN_RELEASED_BIN", "programs"),
                   directory_in("MERIDIAN_RELEASED_SOURCE", "source tree"))
CURRENT = Version("current", BIN.resolve(), ROOT)
each_direction = pytest.mark.parametrize("one, other", [(RELEASED, CURRENT), (CURRENT, RELEASED)], ids=str)


class ReleasedCluster(Cluster):
    """A cluster whose keys and identities come from the released meridianctl."""

    def __init__(self, folder: pathlib.Path, edges: dict[str, int], gtms: int):
        super().__init__(folder)
        shutil.rmtree(self.keys)
        run_tool(RELEASED.bin / CTL, "cluster", "init", self.keys)
        for region, count in edges.items():
            self.add_region(region, count)
        database = folder / "countries.mmdb"  # each start and check would index the bundled one, which is slow
        write_mmdb(database, {CLIENTS[region]: {"country": {"iso_code": code}} for region, code in COUNTRIES.items()})
        for number in range(1, gtms + 1):
            self.add_gtm(f"gtm-{number}").config["geography"]["database"] = str(database)
        for member in self.programs:
            member.config["state_directory"] = str(member.folder)
            member.config["admin"]["audit_log"] = str(member.folder / "audit.log")
            member.config["drills"] = {"allow": True}
            RELEASED.assign(member)
        for edge in self.edges.values():
            edge.config["workers"] = 1
            edge.config["timeouts"]["drain_notice"] = "0s"
            edge.config["pools"][0]["health_check"]["timeout"] = "10s"
            edge.config["stores"] = [{"name": "main", "memory": "16MiB",
                                      "disk": {"path": str(edge.folder / "cache"), "size": "256MiB"}}]
            edge.config["services"][0]["routes"].append(
                {"path": {"prefix": "/cached/"}, "proxy": {"pool": "app"}, "cache": {"store": "main"}})

    def admit(self, name: str, region: str, role: str, version: Version = RELEASED) -> pathlib.Path:
        identity = self.folder / name / "identity"
        run_tool(version.bin / CTL, "cluster", "admit", self.keys, "--name", name, "--region", region,
                 "--role", role, "--out", identity)
        return identity

    def start(self) -> "ReleasedCluster":
        for member in self.programs:
            member.write_config()
        return super().start()

    def members_seen_by(self, member: Program) -> dict[str, dict]:
        return {seen["name"]: seen for seen in self.status(member.name)["view"]["members"]}

    def run_drill(self, version: Version) -> dict:
        """Runs the shortest possible drill and returns its report."""
        gtm, file = self.gtms["gtm-1"], self.folder / "drill.yaml"
        file.write_text(version.with_its_keys(yaml.safe_dump({
            "name": "brownout", "owner": "ana", "hypothesis": "Clients are served.", "baseline": "2s", "duration": "1s",
            "target": {"region": "eu-west"}, "fault": {"kind": "brownout", "latency": "10ms"},
            "limits": {"capacity": 100, "regions_up": 1}, "abort": {"p99_floor": "1m", "observer_timeout": "1m"},
            "objectives": {"availability": 50},
            "clients": {"url": f"http://{WWW}:{self.ports.http}/", "resolvers": [self.dns(gtm.name)], "timeout": "10s"},
            "observers": [{"name": "dublin", "subnet": CLIENTS["eu-west"], "clients": 3, "member": gtm.name}]})))
        until(lambda: version.ctl(gtm, "drill", "plan", file), "the pre-checks pass", pause_s=0.3)
        return version.json(gtm, "drill", "run", file, "--out", self.folder / "reports")

    def wait_for_disk(self, edge: Program, records: int = 0) -> None:
        until(lambda: self.metric(edge.name, "meridian_cache_disk_on") == 1
              and self.metric(edge.name, "meridian_cache_disk_records") >= records,
              f"the disk cache of {edge.name} has {records} records")

    def get(self, edge: Program, path: str, source: str = "127.0.0.1", **headers: str) -> http.client.HTTPResponse:
        """The response, with its content in `body`."""
        connection = http.client.HTTPConnection(self.http(edge.name), timeout=30, source_address=(source, 0))
        try:
            connection.request("GET", path, headers={"Host": WWW} | headers)
            response = connection.getresponse()
            response.body = response.read()
            return response
        finally:
            connection.close()


def is_hit(response: http.client.HTTPResponse) -> bool:
    return "; hit" in response.headers["Cache-Status"]


def admin(member: Program, target: str, method: str = "GET") -> tuple[int, str]:
    """The status and body from a member's admin socket. The body of an event stream is not read."""
    connection = http.client.HTTPConnection("localhost")
    with socket.socket(socket.AF_UNIX) as connection.sock:
        connection.sock.settimeout(30)
        connection.sock.connect(member.config["admin"]["socket"])
        connection.request(method, target)
        with connection.getresponse() as response:
            is_stream = "event-stream" in response.headers.get("Content-Type", "")
            return response.status, "" if is_stream else response.read().decode(errors="replace")


def admin_json(member: Program, target: str) -> dict:
    status, body = admin(member, target)
    assert status == 200, (target, body)
    return json.loads(body)


def stop(*members: Program) -> None:
    for member in members:
        assert member.stop() == 0, member.log()[-3000:]
