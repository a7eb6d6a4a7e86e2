# SPDX-License-Identifier: Apache-2.0
"""A binary upgrade and a graceful shutdown cut off no request, and an upgrade refuses no purge."""
import concurrent.futures
import contextlib
import glob
import http.client
import itertools
import json
import os
import signal
import socket
import subprocess
import threading

import pytest

from cache_origin import Pieces, head
from cache_site import read_response, request_bytes
from cluster import WWW
from one_edge import rest
from origin import Peer
from share_site import Sharing
from wait import until
from websocket_key import KEY, accept_for

EU, US = "eu-west-1", "us-east-1"


class Site(Sharing):
    def __init__(self, folder, sizes=None, **options):
        super().__init__(folder, sizes or {"eu-west": 1}, **({"cache": {}} | options))
        self.edge, self.clients = self.edges[EU], contextlib.ExitStack()
        self.edge.config["timeouts"] |= {"drain": "1s", "client_header": "60s"}
        self.edge.config["purge"] = {"allow": ["127.0.0.0/8"]}
        self.edge.config["services"][0]["routes"].append({"path": "/live/", "proxy": {"pool": "app"}})

    def send(self, request: bytes) -> Peer:
        host, port = self.http(EU).split(":")
        peer = Peer(self.clients.enter_context(socket.create_connection((host, int(port)), 60)))
        peer.sock.sendall(request)
        return peer

    def begin(self, answer, method="GET", headers=None) -> Peer:
        path = self.serve(answer, f"/live/{next(self.numbers)}")
        peer = self.send(request_bytes(path, method, headers or {}))
        until(lambda: self.requests(path), "the origin has the request")
        return peer

    def tunnel(self) -> Peer:
        def echo(seen, peer):
            peer.sock.sendall(b"HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n"
                              b"Sec-WebSocket-Accept: %s\r\n\r\n" % accept_for(KEY))
            while data := peer.sock.recv(100):
                peer.sock.sendall(data)
            raise EOFError

        peer = self.begin(echo, headers={"Connection": "upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
                                         "Sec-WebSocket-Key": KEY.decode()})
        assert b" 101 " in peer.until(b"\r\n\r\n")
        return peer

    def stream(self) -> Peer:
        events = Pieces(head(Content_Type="text/event-stream", Transfer_Encoding="chunked"), b"0\r\n\r\n")
        events.let(1)
        peer = self.begin(events)
        peer.until(b"\r\n\r\n")
        peer.finish = events.let
        return peer

    def upgrade(self):
        old = self.edge.process
        self.edge.write_config()
        self.edge.start()
        return old

    def admin_call(self, method: str, target: str) -> tuple[int, dict]:
        with contextlib.closing(http.client.HTTPConnection("localhost")) as conn:
            conn.sock = socket.socket(socket.AF_UNIX)
            conn.sock.settimeout(60)
            conn.sock.connect(self.edge.config["admin"]["socket"])
            conn.request(method, target)
            response = conn.getresponse()
            return response.status, json.load(response)

    def n_open(self) -> int:
        return self.admin_call("GET", "/drain?traffic=count")[1]["open"]

    def purge(self, path: str) -> int:
        with contextlib.closing(http.client.HTTPConnection(self.http(EU), timeout=60)) as conn:
            conn.request("PURGE", path, headers={"Host": WWW})
            return conn.getresponse().status

    def outdated(self) -> str:
        path = self.publish("old")
        assert all(self.get(edge, path).body == b"old" for edge in self.edges)
        return self.publish("new", path)


@pytest.fixture
def site(tmp_path, request):
    site = Site(tmp_path, **getattr(request, "param", {}))
    try:
        with site.clients:
            yield site
    finally:
        site.stop()


def is_closed(peer: Peer) -> bool:
    peer.sock.settimeout(0.05)
    try:
        rest(peer)
    except TimeoutError:
        return False
    except ConnectionResetError:
        pass
    return True


def open_files(pid: int) -> list[str]:
    return [os.path.realpath(path) for path in glob.glob(f"/proc/{pid}/fd/*")]


def echoes(tunnel: Peer) -> bool:
    tunnel.sock.sendall(b"ping")
    return tunnel.exactly(4) == b"ping"


@pytest.mark.parametrize("ending", ["upgrade", "two upgrades", "shutdown"])
def test_requests_outlast_the_drain_timeout(site, ending):
    site.start()
    report, file = Pieces(head(Content_Length="4") + b"done"), Pieces(head(Content_Length="4") + b"do", b"ne")
    file.let(1)
    post, download = site.begin(report, "POST", {"Content-Length": "0"}), site.begin(file)
    idle, old = site.tunnel(), site.edge.process
    if ending == "shutdown":
        site.edge.signal(signal.SIGTERM)
    else:
        site.upgrade()
    if ending == "two upgrades":
        assert site.upgrade().wait(60) == 0
    until(lambda: is_closed(idle), "timeouts.drain has passed")
    report.let()
    file.let()
    assert read_response(post).body == read_response(download).body == b"done"
    old.status_is_checked = True
    assert old.wait(60) == 0


def test_the_old_process_keeps_active_streams_until_it_is_stopped(site):
    site.edge.config["timeouts"]["drain"] = "3s"
    site.start()
    active, events, idle = site.tunnel(), site.stream(), site.tunnel()
    old = site.upgrade()
    until(lambda: echoes(active) and is_closed(idle), "only the idle tunnel is closed")
    assert echoes(active) and not is_closed(events) and site.n_open() == 2
    old.send_signal(signal.SIGTERM)
    until(lambda: is_closed(events), "a shutdown ends endless streams")
    assert old.wait(60) == 0


def test_a_shutdown_includes_the_old_processes(site):
    site.start()
    report = Pieces(head(Content_Length="4") + b"done")
    post, events = site.begin(report, "POST", {"Content-Length": "0"}), site.stream()
    first = site.upgrade()
    later_events = site.stream()
    second = site.upgrade()
    site.edge.signal(signal.SIGTERM)
    until(lambda: is_closed(events) and is_closed(later_events), "the shutdown ends their streams")
    assert second.wait(60) == 0 and site.edge.alive()
    report.let()
    assert read_response(post).body == b"done"
    assert site.edge.wait(60) == 0 and first.wait(60) == 0
    site.edge.start()


def test_the_old_process_frees_the_ports_if_the_new_one_crashes(site):
    site.start()
    events = site.stream()
    old = site.upgrade()
    site.edge.kill()
    assert old.wait(60) == 0 and is_closed(events)
    site.edge.start()


def test_an_old_process_that_missed_purges_finishes_its_requests(site):
    site.start()
    report = Pieces(head(Content_Length="4") + b"done")
    post, idle = site.begin(report, "POST", {"Content-Length": "0"}), site.tunnel()
    old = site.upgrade()
    until(lambda: is_closed(idle), "timeouts.drain has passed")
    old.send_signal(signal.SIGSTOP)
    try:
        assert {site.purge(f"/{n}/{'a' * 3000}") for n in range(200)} == {200}  # more than a socket buffer holds
    finally:
        old.send_signal(signal.SIGCONT)
    until(lambda: site.edge.says("cache.disabled"), "the old process has noticed")
    with pytest.raises(subprocess.TimeoutExpired):
        old.wait(2)
    report.let()
    assert read_response(post).body == b"done"
    assert old.wait(60) == 0


def test_a_log_rotation_reaches_the_old_process(site):
    log = site.edge.folder / "rotated.log"
    site.edge.config["access_log"] = [{"file": str(log)}]
    site.start()
    events = site.stream()
    old = site.upgrade()
    rotated = log.rename(log.with_suffix(".1"))
    site.edge.signal(signal.SIGUSR1)
    until(lambda: str(rotated) not in open_files(old.pid), "the old process has closed the file")
    events.finish()
    until(lambda: "/live/" in log.read_text(), "the stream is in the new file")


def test_a_drain_counts_and_ends_the_streams_of_old_processes(site):
    site.start()
    events = site.stream()
    old = site.upgrade()
    assert site.n_open() == 1
    assert site.upgrade().wait(60) == 0
    until(lambda: site.n_open() == 1, "the third process has adopted the first")
    assert [row["kind"] for row in site.admin_call("GET", "/drain?traffic=clients")[1]["clients"]] == ["stream"]
    site.ctl(EU, "drain", "edge", "--deadline", "1s")
    until(lambda: is_closed(events), "the deadline reaches the first process")
    assert old.wait(60) == 0
    until(lambda: site.n_open() == 0, "nothing is open")


@pytest.mark.parametrize("site", [{"cache": {"share": "region"}}], indirect=True)
def test_the_memory_cache_moves_while_the_old_process_stays(site):
    site.start()
    path, events = site.outdated(), site.stream()
    site.upgrade()
    until(lambda: site.edge.says("cache.inherited"), "the cache has moved")
    assert site.get(EU, path).body == b"old" and not is_closed(events)


@pytest.mark.parametrize("site", [{"disk": "64MiB"}, {"disk": "64MiB", "sizes": {"eu-west": 1, "us-east": 1}}],
                         ids=["standalone", "cluster"], indirect=True)
def test_no_purge_is_refused_or_lost(site):
    if len(site.edges) == 1:
        del site.edge.config["cluster"], site.edge.config["listeners"][-1]  # the rescue listener
    site.start()
    if len(site.edges) > 1:
        site.settle()
    stop, numbers = threading.Event(), itertools.count(1)

    def keep_purging(purge) -> list[str]:
        paths = []
        while not stop.wait(0.002):
            paths.append(site.outdated() if len(paths) % 8 == 0 else "/uncached")
            assert purge(paths[-1]) == 200
        return paths[::8]

    senders = [site.purge, lambda path: site.admin_call("POST", f"/purge?url=//{WWW}{path}")[0],
               lambda path: site.admin_call("POST", f"/purge?tag=none&source=cms&number={next(numbers)}")[0]]
    with concurrent.futures.ThreadPoolExecutor() as threads:
        running = [threads.submit(keep_purging, sender) for sender in senders]
        try:
            for _ in range(3):
                assert site.upgrade().wait(60) == 0
        finally:
            stop.set()
    by_method, by_api, _ = (each.result() for each in running)
    for path in by_method + by_api:
        assert site.get(EU, path).body == b"new"
        until(lambda: all(site.get(edge, path).body == b"new" for edge in site.edges), "every edge has purged")


@pytest.mark.parametrize("site", [{"disk": "64MiB"}], indirect=True)
def test_the_old_process_purges_while_the_new_one_starts(site):
    site.start()
    until(lambda: site.metric(EU, "meridian_cache_disk_on") == 1, "the disk is open")
    path, health = site.outdated(), Pieces(head(Content_Length="0"))
    until(lambda: site.metric(EU, "meridian_cache_disk_records"), "the page is on the disk")
    site.edge.config["pools"].append({"name": "slow", "origins": [site.origins["eu-west-origin-1"].address],
                                      "health_check": {"http": {"path": site.serve(health, "/slow-health")}, "timeout": "60s"}})
    with concurrent.futures.ThreadPoolExecutor() as threads:
        upgrade = threads.submit(site.upgrade)
        until(lambda: site.requests("/slow-health"), "the new process waits for a health check")
        assert site.purge(path) == 200
        site.ctl(EU, "purge", "--tag", "none", "--wait")
        assert not upgrade.done()
        health.let()
    assert upgrade.result().wait(60) == 0
    assert site.get(EU, path).body == b"new"


def test_the_old_process_forwards_a_late_purge(site):
    site.start()
    path = site.outdated()
    late = site.send(request_bytes("/uncached") + request_bytes(path, "PURGE")[:-2])
    read_response(late)
    old = site.upgrade()
    until(lambda: site.edge.says("to=DRAINING"), "the old process has handed over")
    assert site.get(EU, path).body == b"new"
    site.publish("newest", path)
    late.sock.sendall(b"\r\n")
    assert read_response(late).status == 200
    assert site.get(EU, path).body == b"newest"
    late.sock.close()
    assert old.wait(60) == 0


def test_a_purge_waits_out_a_failed_upgrade(site):
    site.start()
    path = site.outdated()
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as starting:
        starting.connect(site.edge.config["process"]["upgrade_socket"])
        starting.send(b"MSCK\x01\x01")  # core/listen/sock_binary_upgrade.c
        assert starting.recv(65536)
        purge = site.send(request_bytes(path, "PURGE"))
        assert site.get(EU, path).body == b"old"
    assert read_response(purge).status == 200
    assert site.get(EU, path).body == b"new"
