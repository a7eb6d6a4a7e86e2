# SPDX-License-Identifier: Apache-2.0
"""An edge takes services out of DNS for its own faults, and for a required pool that is down."""
import contextlib
import datetime
import http.client
import json
import os
import pathlib
import resource
import signal
import socket
import subprocess

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from clients import admin_get
from cluster import CLIENTS, WWW, Cluster
from origin import plain
from program import run_tool
from stall import LIBC, PTRACE_DETACH, _stop_if_idle
from wait import until

EU, US = "eu-west-1", "us-east-1"
DEADLINE_S = 120


class Site(Cluster):
    def __init__(self, folder, n_eu_edges=1):
        super().__init__(folder)
        self.add_region("eu-west", n_eu_edges)
        self.add_region("us-east", 1)
        self.add_gtm("gtm-1")
        for name, edge in self.edges.items():
            self.certify(name)
            edge.config["listeners"][1]["tls"]["certificates"] = [
                self.certificate | {"certificate": str(folder / f"{name}.pem")}]
            edge.config["pools"][0]["health_check"] |= {"interval": "1s", "timeout": "20s"}
            web = edge.config["services"][0]
            web["hosts"].append("alias.internal")
            edge.config["services"].append({"name": "other", "hosts": ["uncovered.example"], "routes": [
                {"path": {"prefix": "/"}, "proxy": {"pool": "app"}}]})
        for program in self.programs:
            program.config["process"]["core_dumps"] = True  # allows ptrace
            program.write_config()

    def certify(self, edge, name=WWW, from_s=-9000, until_s=9000):
        key = serialization.load_pem_private_key(pathlib.Path(self.certificate["key"]).read_bytes(), None)
        subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
        now = datetime.datetime.now(datetime.timezone.utc)
        certificate = (x509.CertificateBuilder(subject, subject, key.public_key(), 1)
                       .not_valid_before(now + datetime.timedelta(seconds=from_s))
                       .not_valid_after(now + datetime.timedelta(seconds=until_s)).sign(key, hashes.SHA256()))
        (self.folder / "new.pem").write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
        (self.folder / "new.pem").rename(self.folder / f"{edge}.pem")

    def health(self, edge=EU):
        return [service["health"] for service in self.status(edge)["services"]]

    def expect(self, web, other):
        until(lambda: self.health() == [web, other], f"web is {web}, and other is {other}", DEADLINE_S, 0.3)
        region = "us-east" if web == "down" else "eu-west"
        until(lambda: self.region_for(CLIENTS["eu-west"]) == region, f"DNS gives {region}", DEADLINE_S, 0.3)

    def expect_problem(self, text):
        until(lambda: text in self.ctl("gtm-1", "status", "--all"), f"status says: {text}", DEADLINE_S, 1)

    def endpoints(self, member=EU):
        def status_of(path):
            with contextlib.closing(http.client.HTTPConnection(self.admin(member), timeout=60)) as connection:
                connection.request("GET", path)
                return connection.getresponse().status
        return status_of("/healthz"), status_of("/livez")

    def restart(self, number=signal.SIGTERM, edge=EU):
        edge = self.edges[edge]
        edge.signal(number)
        assert edge.wait() == (0 if number == signal.SIGTERM else -number)
        edge.write_config()
        edge.start()


@pytest.fixture
def site(tmp_path):
    it = Site(tmp_path)
    try:
        yield it.start().settle()
    finally:
        it.stop()


@contextlib.contextmanager
def stuck_worker(program):
    thread, = (int(task.name) for task in pathlib.Path(f"/proc/{program.pid}/task").iterdir()
               if (task / "comm").read_text() == "worker-1\n")
    until(lambda: _stop_if_idle(thread), "the worker stops", DEADLINE_S)
    try:
        yield
    finally:
        LIBC.ptrace(PTRACE_DETACH, thread, None, None)


def test_a_stuck_worker_fails_liveness_but_a_paused_process_does_not(site):
    with stuck_worker(site.edges[EU]):
        site.expect("down", "down")
        assert site.endpoints() == (503, 503)
        site.expect_problem("A worker thread is stuck")
    site.edges[US].signal(signal.SIGSTOP)
    try:
        with stuck_worker(site.gtms["gtm-1"]):
            until(lambda: site.endpoints("gtm-1") == (503, 503), "the GTM fails liveness", DEADLINE_S, 0.3)
        site.expect("up", "up")
    finally:
        site.edges[US].signal(signal.SIGCONT)
    site.settle()
    assert site.endpoints() == site.endpoints(US) == (200, 200) and not site.edges[US].says("process.stuck")


def test_the_admin_api_and_gossip_work_without_descriptors(site):
    pid = site.edges[EU].pid
    first_free = min(set(range(1000)) - set(map(int, os.listdir(f"/proc/{pid}/fd"))))
    before = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (first_free - 3, before[1]))
    try:
        site.expect("down", "down")
        assert site.endpoints() == (503, 200)
        site.expect_problem("out of file descriptors")
    finally:
        resource.prlimit(pid, resource.RLIMIT_NOFILE, before)
    site.expect("up", "up")


def fill(site, edge, stack):
    """Opens uploads that never finish, until one is refused."""
    def is_refused():
        sock = stack.enter_context(socket.create_connection((site.address[edge], site.ports.http)))
        sock.sendall(f"POST / HTTP/1.1\r\nHost: {WWW}\r\nContent-Length: 9\r\n\r\n.".encode())
        return site.edges[edge].says("listener.full")
    site.edges[edge].config["limits"] = {"connections": 16}
    site.edges[edge].write_config()
    site.edges[edge].signal(signal.SIGHUP)
    until(is_refused, f"{edge} is full", DEADLINE_S, 0.1)


def test_a_full_edge_leaves_until_all_are_full(site):
    with contextlib.ExitStack() as stack:
        fill(site, EU, stack)
        site.expect("down", "down")
        fill(site, US, stack)
        site.expect("degraded", "degraded")
        assert site.health(US) == ["degraded"] * 2 and site.endpoints() == (200, 200)
        site.expect_problem("because it is at limits.connections")


def test_an_edge_without_buffers_leaves(site):
    site.edges[EU].config |= {"workers": 1, "limits": {"buffers": "1MiB"}}
    site.restart()
    with contextlib.ExitStack() as stack:
        def is_out():
            for _ in range(10):
                sock = stack.enter_context(socket.create_connection((site.address[EU], site.ports.http)))
                sock.sendall(b"GET / HTTP/1.1\r\nUnfinished: " + b"x" * 6000)
            return site.health() == ["down"] * 2
        until(is_out, "the edge leaves", DEADLINE_S, 0.5)
        site.expect_problem("out of memory")


def test_only_repeated_crashes_keep_an_edge_out(site):
    for number in signal.SIGKILL, signal.SIGTERM, signal.SIGKILL:
        site.restart(number)
        site.expect("up", "up")
    assert not site.edges[EU].says("edge.impaired")
    site.restart(signal.SIGKILL)
    site.expect("down", "down")
    site.expect_problem("repeated crashes")
    site.expect("up", "up")


def test_a_lost_certificate_takes_out_only_its_service(site):
    site.certify(EU, name="wrong.example")
    site.restart()
    site.expect("down", "up")
    site.expect_problem(f"{WWW} (service web, listener https) has the wrong name")
    site.certify(EU)
    site.expect("up", "up")
    site.certify(EU, until_s=6)
    site.expect("down", "up")
    site.certify(US, from_s=600)
    site.restart(edge=US)  # a running edge keeps its valid certificate
    until(lambda: "unknown" not in site.health(US), "its origins are checked", DEADLINE_S, 0.3)
    site.expect("degraded", "up")
    assert site.health(US) == ["degraded", "up"]
    (site.edges[EU].folder / "identity/certified-hosts.json").unlink()  # as if it had always been expired
    site.restart()
    site.expect("degraded", "up")
    site.certify(US)
    site.expect("down", "up")
    site.expect_problem("No certificate covers uncovered.example")


def test_a_certificate_fault_everywhere_hides_no_stuck_worker(site):
    for edge in site.edges:
        site.certify(edge, from_s=600)
        site.restart(edge=edge)
    site.expect("degraded", "up")
    until(lambda: site.health(US) == ["degraded", "up"], "both edges have the fault", DEADLINE_S, 0.3)
    with stuck_worker(site.edges[EU]):
        site.expect("down", "down")
        assert site.health(US) == ["degraded", "up"]


def test_a_new_edge_with_the_same_wrong_certificate_does_not_get_all_clients(tmp_path):
    site = Site(tmp_path, n_eu_edges=2)
    try:
        site.start().settle()
        for edge in site.edges:
            site.certify(edge, name="wrong.example")
        until(lambda: all(site.health(edge)[0] == "degraded" for edge in site.edges), "all have the fault", DEADLINE_S, 0.3)
        (site.edges[EU].folder / "identity/certified-hosts.json").unlink()
        site.restart()
        site.expect("up", "up")
        with stuck_worker(site.edges[EU]):  # takes longer than the others would need to leave
            until(lambda: site.health()[0] != "up", "the edge notices its worker", DEADLINE_S, 0.3)
        assert not any(site.edges[edge].says("withdrawn=1") for edge in site.edges if edge != EU)
    finally:
        site.stop()


def test_a_certificate_fault_lets_a_startup_probe_pass(site):
    del site.edges[EU].config["services"][1]
    site.certify(EU, until_s=-1)
    site.restart()
    until(lambda: site.health() == ["down"] and site.endpoints() == (200, 200), "it is out of DNS but ready", DEADLINE_S)
    until(lambda: site.endpoints() == (503, 200), "it is not ready", DEADLINE_S, 0.5)


def test_an_old_crash_count_on_a_read_only_disk_is_ignored(site):
    edge = site.edges[EU]
    state = edge.folder / "identity"
    assert edge.stop() == 0
    (state / "crashes.json").write_text('{"crashes": 3}')
    subprocess.run(["mount", "--bind", "-o", "ro", state, state], check=True)
    try:
        edge.start()
        site.expect("up", "up")
        assert not edge.says("edge.impaired")
    finally:
        subprocess.run(["umount", "--lazy", state], check=True)


def test_a_required_pool_takes_its_service_down(site):
    edge, origin = site.edges[EU], site.origins["eu-west-origin-1"]
    pool = {"name": "db", "origins": [origin.address]}
    edge.config["services"][0]["required_pools"] = ["db"]
    edge.write_config()
    assert 'unknown pool "db"' in run_tool("meridian-edge", "--check", edge.path, status=78)
    edge.config["pools"].append(pool)
    pool["health_check"] = {"http": {"path": "/db"}, "interval": "500ms"}
    origin.answers["/db"] = plain("no\n", "503 Service Unavailable")
    edge.write_config()
    edge.signal(signal.SIGHUP)
    site.expect("down", "up")
    site.expect_problem("required pool db")
    problems = json.loads(admin_get(site.admin(EU), "/overview"))["problems"]
    assert {it["severity"] for it in problems if it["kind"] == "required_pool_down"} == {"warning"}
    origin.answers["/db"] = plain("ok\n")
    site.expect("up", "up")
    pool["origins"] = ["db.invalid:80"]
    edge.config["resolver"] = {"servers": [site.dns("gtm-1")]}
    edge.write_config()
    edge.signal(signal.SIGHUP)
    until(lambda: "the pool db would have no origin" in edge.log(), "the reload is refused")
    edge.stop()
    edge.start()
    site.expect("down", "up")


def test_a_region_that_starts_with_the_wrong_certificate_is_reported(tmp_path):
    site = Site(tmp_path)
    site.certify(EU, name="wrong.example")
    try:
        site.start()
        site.expect_problem(f"No certificate covers {WWW}")
        site.expect("up", "up")
    finally:
        site.stop()
