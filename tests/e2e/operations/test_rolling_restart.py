# SPDX-License-Identifier: Apache-2.0
"""`meridianctl restart`, under a supervisor that follows the packaged units, and node.capacity, which needs no restart.

The tests share one cluster, and each leaves it healthy."""
import concurrent.futures
import contextlib
import http.client
import json
import re
import signal
import socket
import subprocess
import threading
import time

import pytest

from clients import dig
from cluster import CLIENTS, WWW
from conductor import Conductor, ask
from managed_cluster import ManagedCluster
from ports import free_port
from program import BIN, ROOT, NotReady, Program, run_tool
from wait import until

EU_1, EU_2, US = "eu-west-1", "eu-west-2", "us-east-1"
TTL_S = 2


class Supervisor:
    """Takes the environment and the restart rules from the member's unit."""

    def __init__(self, member: Program):
        self.member, self.exits, self.over = member, [], threading.Event()
        self.unit = dict(re.findall(r"^(\w+)=(.*)", (ROOT / f"deploy/systemd/{member.program}.service").read_text(), re.M))
        self.before_start = lambda: None
        member.prefix = ["env", self.unit["Environment"]]
        self.thread = threading.Thread(target=self.run)

    def run(self) -> None:
        while not self.over.wait(0.2):
            status = self.member.process.poll()
            if status in (None, 0, int(self.unit["RestartPreventExitStatus"])):
                continue
            self.member.process.status_is_checked = True
            self.exits.append(status)
            self.before_start()
            with contextlib.suppress(NotReady):
                self.member.start()


class Site(ManagedCluster):
    def command(self, *words: object, key=None) -> list:
        return [BIN / "meridianctl", "restart", *words, "--admin", f"cluster://{self.endpoint}",
                "--operator-key", key or self.rollout_key]

    def restart(self, *words: object, status: int = 0, key=None) -> str:
        return run_tool(*self.command(*words, key=key), status=status, deadline_s=400)

    def results(self, *words: object, status: int = 0) -> dict[str, str]:
        rows = json.loads(self.restart(*words, "--json", status=status))["members"]
        return {row["name"]: f"{row['result']} {row['reason']}".strip() for row in rows}

    def pids(self) -> dict[str, int]:
        return {member.name: member.pid for member in self.programs}

    def seen(self, member: str, gtm: str = "gtm-1") -> dict:
        return next(seen for seen in self.status(gtm)["view"]["members"] if seen["name"] == member)

    def await_idle(self) -> None:
        for member in self.programs:
            until(lambda: not self.rollouts(member.name)["active"] and not self.status(member.name)["catching_up"],
                  f"{member.name} is idle", 60)
        self.await_members(self.managed)
        self.settle()

    def roll_out(self) -> str:
        said = self.apply("--stage-wait", "0s", "--force")
        self.await_idle()
        return said

    @contextlib.contextmanager
    def drained(self, edge: str):
        self.ctl("gtm-1", "drain", "edge", edge, "--reason", "new disk")
        until(lambda: all(self.seen(edge, gtm)["draining"] for gtm in self.gtms), "the GTMs know of the drain")
        try:
            yield
        finally:
            self.ctl("gtm-1", "undrain", "edge", edge)

    @contextlib.contextmanager
    def draining(self, edge: str):
        """Yields a command that has drained the edge, and waits."""
        with subprocess.Popen(self.command(edge, "--drain-time", "10m"), stdout=subprocess.PIPE, text=True) as command:
            try:
                assert any("drained" in line for line in command.stdout)
                yield command
            finally:
                command.kill()


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("restart"))
    site.add_region("eu-west", 2)
    site.add_region("us-east", 1)
    site.add_gtm("gtm-1")
    site.add_gtm("gtm-2")
    site.endpoint, site.rollout_key = f"{site.address['gtm-1']}:{free_port()}", site.folder / "rollout.key"
    site.gtms["gtm-1"].config["admin"]["cluster_listen"] = site.endpoint
    for member in site.programs:
        member.config["node"].pop("capacity", None)
        member.config["drills"] = {"allow": True}
        member.write_config()
    site.files["edge.yaml"]["node"] = {"capacity": {"requests_per_second": 1000}}
    site.files["gtm.yaml"]["dns"]["zones"][0]["steer"][0]["ttl"] = f"{TTL_S}s"
    run_tool("meridianctl", "cluster", "operator", site.keys, "--name", "deploy", "--out", site.rollout_key, "--scope", "rollout")
    site.supervisors = {member.name: Supervisor(member) for member in site.programs}
    with contextlib.ExitStack() as stack:
        stack.callback(site.stop)
        site.deploy()
        for supervisor in site.supervisors.values():
            supervisor.thread.start()
            stack.callback(supervisor.thread.join)
            stack.callback(supervisor.over.set)
        yield site


@pytest.fixture
def site(shared):
    shared.await_idle()
    return shared


@contextlib.contextmanager
def client_of(site: Site, region: str):
    """Caches each answer for its TTL, tries both name servers, and never repeats an HTTP request."""
    def run() -> int:
        n_requests = expires = 0
        while not over.wait(0.02):
            if time.monotonic() >= expires:
                expires, addresses = time.monotonic() + TTL_S, None
                for gtm in site.gtms:
                    with contextlib.suppress(AssertionError, subprocess.SubprocessError):
                        addresses = addresses or dig(site.dns(gtm), WWW, subnet=CLIENTS[region]).addresses
            address = addresses[n_requests % len(addresses)]
            with contextlib.closing(http.client.HTTPConnection(address, site.ports.http, timeout=20)) as connection:
                connection.request("GET", "/", headers={"Host": WWW})
                assert connection.getresponse().status == 200
            n_requests += 1
        return n_requests

    over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        client = thread.submit(run)
        try:
            yield
        finally:
            over.set()
        assert client.result() > 0


def test_a_rollout_and_its_undo_change_the_capacity_without_a_restart(site):
    def await_capacity(rps: int) -> None:
        until(lambda: {site.seen(edge, gtm)["capacity_rps"] for edge in site.edges for gtm in site.gtms} == {rps}, f"{rps}/s")

    await_capacity(1000)
    site.files["edge.yaml"]["node"]["capacity"]["requests_per_second"] = 700
    assert "restart" not in site.roll_out().replace(str(site.folder), "")
    await_capacity(700)
    assert "no member needs a restart" in site.restart()
    site.rollout("undo", "--wait")
    await_capacity(1000)
    site.files["edge.yaml"]["node"]["capacity"]["requests_per_second"] = 1000


def test_members_that_need_it_restart_and_clients_lose_no_request(site):
    site.files["edge.yaml"]["limits"] = {"buffers": "256MiB"}
    assert "run meridianctl restart" in site.roll_out()
    until(lambda: "run meridianctl restart" in site.ctl("gtm-1", "status"), "status names the command")
    assert "run meridianctl restart" in site.rollout("status")
    before = site.pids()
    assert site.results("--dry-run") == dict.fromkeys(site.edges, "planned") and site.pids() == before
    with client_of(site, "eu-west"), client_of(site, "us-east"):
        assert site.results() == dict.fromkeys(site.edges, "restarted")
    assert {name for name, pid in site.pids().items() if pid != before[name]} == set(site.edges)
    assert site.results() == {} and site.in_dns("eu-west") == {EU_1, EU_2} and site.in_dns("us-east") == {US}
    for name, edge in site.edges.items():
        supervisor = site.supervisors[name]
        assert supervisor.exits == [int(supervisor.unit["RestartForceExitStatus"])]
        assert '"crashes":0' in (edge.folder / "state/crashes.json").read_text().replace(" ", "")
        steps = [(re.search(r"step=(\w+)", line["target"])[1], line["who"].split()[1])
                 for line in site.audit(name) if line["target"].startswith("/restart")]
        assert steps == [("drain", "deploy"), ("stop", "deploy")]


def test_gtms_restart_through_one_of_them(site):
    with client_of(site, "eu-west"):
        assert site.results("--all", "--region", "control") == dict.fromkeys(site.gtms, "restarted")


def test_an_operators_drain_is_kept(site):
    with site.drained(EU_1):
        assert "restarted 1 of 1" in site.restart(EU_1)
        assert "new disk" in site.ctl("gtm-1", "drain", "list", "--at", EU_1) and site.in_dns("eu-west") == {EU_2}


def test_the_last_edge_and_the_last_gtm_need_force(site):
    with site.drained(EU_1), site.drained(EU_2):
        until(lambda: "last edge" in site.results(US, "--dry-run", status=1)[US], "it is refused")
        assert site.results(US, "--dry-run", "--force")[US].startswith("planned it is its region's last edge")
    ask(site, "gtm-2", "POST", "/restart", step="drain", id=1)
    assert "last GTM" in site.results("gtm-1", status=1)["gtm-1"]
    ask(site, "gtm-2", "POST", "/restart", step="cancel", id=1)


def test_the_only_gtm_of_a_zone_needs_force(site):
    gtm, zone = site.gtms["gtm-2"], site.folder / "own.zone"
    zone.write_text("$TTL 60\n@ SOA ns.example.net. admin 1 60 60 60 60\n@ NS ns.example.net.\n")
    gtm.config["dns"]["zones"] = [{"name": "own.test", "file": str(zone)}]
    gtm.write_config()
    try:
        site.ctl("gtm-2", "config", "apply")
        assert "last GTM that answers queries for own.test" in site.results("gtm-2", "--dry-run", status=1)["gtm-2"]
        assert site.results("gtm-1", "--dry-run") == {"gtm-1": "planned"}
    finally:
        del gtm.config["dns"]["zones"]
        gtm.write_config()
        site.ctl("gtm-2", "config", "apply")


@pytest.mark.parametrize("change", [{"overrides": [{"clients": [CLIENTS["us-east"]], "regions": ["us-east"], "strict": True}]},
                                    {"failback": "manual", "policy": "failover", "regions": ["us-east", "eu-west"], "overrides": []}],
                         ids=["geofence", "active-passive"])
def test_a_region_that_clients_cannot_leave_keeps_its_last_edge(site, change):
    steer = site.files["gtm.yaml"]["dns"]["zones"][0]["steer"]
    usual = steer[0]
    steer[0] = usual | change
    site.apply("--stage-wait", "0s", "--force")
    steer[0] = usual
    try:
        until(lambda: "last edge" in site.results(US, "--dry-run", status=1)[US], "it is refused")
    finally:
        site.roll_out()


def test_an_unsupervised_member_is_named_before_anything_changes(site):
    edge = site.edges[US]
    prefix, edge.prefix = edge.prefix, []
    try:
        assert edge.stop() == 0
        edge.start()
        site.await_idle()
        before = site.pids()
        results = site.results("--all", "--force", status=1)
        assert results.pop(US).startswith("refused no supervisor") and set(results.values()) == {"planned"}
        assert "no supervisor" in ask(site, US, "POST", "/restart", 409, step="drain", id=1)["error"]
        assert site.pids() == before
    finally:
        edge.prefix = prefix
        assert edge.stop() == 0
        edge.start()


def test_a_file_that_does_not_load_stops_nothing(site):
    edge, before = site.edges[EU_1], site.pids()
    edge.path.write_text(edge.path.read_text() + "nonsense: 1\n")
    try:
        results = site.results(EU_1, EU_2, status=1)
    finally:
        edge.write_config()
    assert re.fullmatch("failed its configuration does not load: .*nonsense.*; the old process keeps running", results[EU_1])
    assert results[EU_2] == "planned" and site.pids() == before and not site.status(EU_1)["draining"]


def test_a_process_that_cannot_start_ends_the_restart(site):
    supervisor, before = site.supervisors[EU_1], site.pids()
    with socket.socket() as squatter:
        def take_the_port() -> None:
            supervisor.before_start = lambda: None
            squatter.bind((site.address[EU_1], site.ports.http))
            squatter.listen()

        squatter.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        supervisor.before_start = take_the_port
        results = site.results(EU_1, EU_2, "--timeout", "15s", status=1)
    assert results[EU_1].endswith("it is down or unreachable; see the log on its host")
    assert results[EU_2] == "planned" and site.pids()[EU_2] == before[EU_2]


def test_a_new_process_that_is_unhealthy_ends_the_restart(site):
    edge = site.edges[US]
    edge.config["pools"] = [{"name": "app", "health_check": {"port": free_port()}}]
    edge.write_config()
    try:
        results = site.results(US, "gtm-2", "--timeout", "15s", status=1)
    finally:
        del edge.config["pools"]
        edge.write_config()
        site.ctl(US, "config", "apply")
    assert "the new process runs" in results[US] and results["gtm-2"] == "planned"


def test_an_interrupted_command_ends_its_drain(site):
    before = site.pids()
    with site.draining(EU_1) as command:
        assert "another restart" in site.results(EU_1, status=1)[EU_1] and site.status(EU_1)["draining"]
        command.send_signal(signal.SIGINT)
        assert "interrupted; the old process keeps running" in command.stdout.read() and command.wait() == 1
    assert not site.status(EU_1)["draining"]
    with site.draining(EU_1):
        pass
    until(lambda: not site.status(EU_1)["draining"], "the lease of a killed command ends", 90, 0.5)
    assert site.pids() == before


def test_a_rollout_or_a_drill_stops_the_restart(site):
    with site.draining(EU_1) as command:
        site.set_version("2")
        site.rollout("apply", site.write_directory(), "--stage-wait", "10m")
        assert "a rollout is running" in command.stdout.read()
    assert "a rollout is running" in site.restart(EU_2, status=1)
    site.rollout("undo", "--wait")
    site.set_version("1")
    site.await_idle()
    with Conductor(site):
        assert "a drill is running" in site.restart(EU_2, status=1)


def test_other_scopes_and_wrong_arguments_are_refused(site):
    key = site.folder / "traffic.key"
    run_tool("meridianctl", "cluster", "operator", site.keys, "--name", "oncall", "--out", key, "--scope", "traffic")
    assert "scope rollout" in site.restart(EU_1, key=key, status=77)
    assert "eu-west-1" in site.restart("eu-wset-1", status=1)
    site.restart("--at", EU_1, status=64)
    connection = http.client.HTTPConnection(site.admin(EU_1))
    for method in ("GET", "POST"):
        with contextlib.closing(connection):
            connection.request(method, "/restart?step=drain&id=1")
            assert connection.getresponse().status == 403
