# SPDX-License-Identifier: Apache-2.0
"""An address that a discovery source has removed gets no more requests: it may be another application's by now.

The removed servers keep listening, as that other application would."""
import json
import pathlib
import re
import socket
import threading
from collections.abc import Iterator

import pytest

from cache_site import read_response, request_bytes
from discover_site import Site
from etcd import Etcd
from kubernetes import TOKEN, Kubernetes, endpoint_slice
from name_server import NameServer
from origin import Origin, plain
from wait import until

HEALTH_CHECK = {"http": {"path": "/health"}, "interval": "100ms"}


def get(site: Site, cookie: bytes = b"") -> bytes:
    return site.ask(b"GET /load HTTP/1.1\r\nHost: www.meridian.example\r\nConnection: close\r\n" + cookie + b"\r\n")


def assert_served(site: Site, server: Origin) -> None:
    before = len(server.requests("/load"))
    until(lambda: get(site) and len(server.requests("/load")) > before, f"{server.name} gets a request")


def assert_unused(site: Site, server: Origin, cookie: bytes = b"") -> None:
    before = len(server.requests("/load"))
    for _ in range(6):
        assert b" 503 " in get(site, cookie)
    assert len(server.requests("/load")) == before


def assert_emptied(site: Site, server: Origin, cookie: bytes = b"", has_slices: bool = True) -> None:
    site.knows()
    until(lambda: not server._open, "its keep-alive connections are closed")
    assert_unused(site, server, cookie)
    trouble = site.pool()["discover"]["trouble"]
    assert trouble == "" if has_slices else "has no EndpointSlice" in trouble


class Pods:
    """An edge with a state directory that follows one Kubernetes Service."""

    def __init__(self, folder: pathlib.Path):
        self.api = Kubernetes()
        (folder / "token").write_text(TOKEN)
        self.site = Site(folder, {"kubernetes": {"service": "app", "namespace": "shop", "server": self.api.url,
                                                 "token_file": str(folder / "token")}},
                         sticky={"cookie": "pod"}, panic_threshold=100)
        self.site.program.config["state_directory"] = str(folder)
        self.site.program.write_config()
        self.pool = self.site.program.config["pools"][0]

    def send(self, kind: str, name: str, *servers: Origin, ready: bool = True) -> None:
        addresses = (server.address for server in servers)
        self.api.send(self.api.event(kind, endpoint_slice(name, self.api.version + 1, *addresses, ready=ready)))

    def add(self, name: str = "a") -> Origin:
        server = self.site.server()
        self.send("ADDED", name, server)
        assert_served(self.site, server)
        return server

    def reload(self) -> None:
        n_watches = len(self.api.watched_from)
        self.api.abandon_watch()
        self.pool["discover"]["kubernetes"]["namespace"] = f"shop-{n_watches}"  # an unchanged source keeps its watch
        self.site.reload()
        until(lambda: self.api.down or len(self.api.watched_from) > n_watches, "the edge watches again")

    def wait_saved(self, server: Origin) -> None:
        path = self.site.cluster.folder / "discovered-app.json"
        until(lambda: server.address in path.read_text(), "the list is saved")

    def crash(self) -> None:
        self.site.program.kill()
        self.api.abandon_watch()


@pytest.fixture(scope="module")
def running(tmp_path_factory) -> Iterator[Pods]:
    pods = Pods(tmp_path_factory.mktemp("pods"))
    pods.site.program.start()
    yield pods
    pods.site.stop()
    pods.api.stop()


@pytest.fixture
def pods(running: Pods) -> Iterator[Pods]:
    yield running
    running.api.down = False
    running.api.may_list.set()
    running.api.slices = {"a": endpoint_slice("a", 1, "127.0.0.1:1")}  # a reload must not empty the pool
    running.pool.pop("health_check", None)
    running.pool["discover"].pop("min_servers", None)
    running.reload()
    running.send("DELETED", "a")
    running.site.knows()


@pytest.mark.parametrize("kind", ("MODIFIED", "DELETED"))
def test_scale_to_zero_or_a_deleted_slice_ends_even_sticky_sessions(pods, kind):
    server = pods.add()
    cookie = b"Cookie: " + re.search(rb"pod=\w+", get(pods.site))[0] + b"\r\n"
    pods.send(kind, "a")
    assert_emptied(pods.site, server, cookie, has_slices=kind == "MODIFIED")


@pytest.mark.parametrize("reload", (False, True))
def test_a_request_in_flight_is_not_retried_at_a_deleted_pod(pods, reload):
    server, may_close, path = pods.add(), threading.Event(), f"/held/{reload}"

    def close_without_answer(_seen, peer):
        may_close.wait(60)
        peer.sock.shutdown(socket.SHUT_RDWR)

    server.answers[path] = close_without_answer
    with pods.site.client() as client:
        client.sock.sendall(request_bytes("/load"))  # leaves a keep-alive connection, whose loss is retried
        assert read_response(client).status == 200
        if reload:  # the pool's other server is the target of the retry
            spare = pods.add("b")
            spare.answers[path] = close_without_answer
        client.sock.sendall(request_bytes(path))
        until(lambda: any(each.requests(path) for each in pods.site.servers), "the request is in flight")
        if reload:
            pods.reload()
            pods.send("DELETED", "b")
        pods.send("DELETED", "a")
        pods.site.knows()
        assert_unused(pods.site, server)
        n_connections = sum(each.connections for each in pods.site.servers)
        may_close.set()
        assert read_response(client).status in (502, 503)
    assert sum(each.connections for each in pods.site.servers) == n_connections
    assert sum(len(each.requests(path)) for each in pods.site.servers) == 1


def test_a_deletion_that_the_watch_missed_is_found_by_the_next_list(pods):
    server = pods.add()
    pods.api.slices.clear()
    pods.api.send(json.dumps({"type": "ERROR", "object": {"kind": "Status", "code": 410}}) + "\n")
    assert_emptied(pods.site, server, has_slices=False)


def test_a_list_that_is_parsed_in_the_background_replaces_the_pods(pods):
    pods.add()
    server = pods.site.server()
    pods.api.slices.clear()
    pods.api.event("ADDED", endpoint_slice("b", pods.api.version + 1, server.address) | {"padding": "x" * 100_000})
    pods.api.send(json.dumps({"type": "ERROR", "object": {"kind": "Status", "code": 410}}) + "\n")
    pods.site.knows(server)
    assert_served(pods.site, pods.add("c"))


def test_an_unreachable_api_leaves_the_pods_in_use_until_it_answers(pods):
    server = pods.add()
    pods.api.down = True
    pods.wait_saved(server)
    pods.crash()
    pods.site.program.start()
    assert_served(pods.site, server)
    pods.api.slices.clear()
    pods.api.down = False
    assert_emptied(pods.site, server, has_slices=False)


@pytest.mark.parametrize("how", ("reload", "crash", "upgrade"))
def test_the_saved_list_does_not_bring_a_deleted_pod_back(pods, how):
    server = pods.add()
    pods.wait_saved(server)
    pods.api.down = True
    pods.send("DELETED", "a")
    pods.site.knows()
    if how == "reload":
        pods.reload()
    elif how == "crash":
        saved = pods.site.cluster.folder / "discovered-app.json"
        until(lambda: server.address not in saved.read_text(), "the removal is saved", 60)
        pods.crash()
        pods.site.program.start()
    else:
        old = pods.site.program.process
        pods.site.program.start()
        assert old.wait(60) == 0
    assert_unused(pods.site, server)


def test_an_edge_starts_with_the_saved_list_while_the_api_hangs(pods):
    server = pods.add()
    pods.wait_saved(server)
    pods.crash()
    pods.api.slices.clear()
    pods.api.may_list.clear()
    pods.site.program.start()
    assert b"loaded" in get(pods.site)
    pods.api.may_list.set()
    assert_emptied(pods.site, server, has_slices=False)


def test_a_deleted_pod_does_not_stand_in_for_an_unhealthy_replacement(pods):
    pods.pool["health_check"] = HEALTH_CHECK
    pods.reload()
    old, new = pods.add(), pods.site.server()
    new.answers["/health"] = plain("starting", "503 Service Unavailable")
    pods.send("MODIFIED", "a", new)
    pods.site.knows(new)
    until(lambda: not old._open, "its connections are closed")
    before = len(old.requests("/load"))
    get(pods.site)
    assert len(old.requests("/load")) == before


def test_min_servers_keeps_unready_pods_but_never_deleted_ones(pods):
    pods.pool["discover"]["min_servers"] = 2
    pods.reload()
    one, two = pods.add("a"), pods.add("b")
    pods.send("MODIFIED", "a", one, ready=False)
    until(lambda: "min_servers" in pods.site.pool()["discover"]["trouble"], "the short list is reported")
    pods.site.knows(one, two)
    pods.send("DELETED", "b")
    pods.site.knows(one)
    pods.send("MODIFIED", "a")
    pods.site.knows()


def test_the_last_key_of_etcd_is_deleted(tmp_path):
    etcd = Etcd(tmp_path / "etcd").start()
    site = Site(tmp_path, {"etcd": {"endpoints": [etcd.url], "prefix": "/app/"}})
    try:
        server = site.server()
        etcd.ctl("put", "/app/1", server.address)
        site.start()
        etcd.kill()
        until(lambda: site.pool()["discover"]["trouble"], "the outage is reported")
        assert_served(site, server)
        etcd.start()
        until(lambda: not site.pool()["discover"]["trouble"], "the report ends though no key has changed")
        etcd.ctl("del", "/app/1")
        assert_emptied(site, server)
    finally:
        site.stop()
        etcd.kill()


def test_the_last_srv_record_is_removed(tmp_path):
    names = NameServer()
    site = Site(tmp_path, {"srv": "_web._tcp.app.test"}, {"resolver": {"servers": [names.address]}})
    site.program.config["state_directory"] = str(tmp_path)
    site.program.write_config()
    try:
        server = site.server()
        names.records["pod.test", "A"] = ["127.0.0.1"]
        names.records["_web._tcp.app.test", "SRV"] = [f"0 1 {server.address.split(':')[1]} pod.test."]
        site.start()
        until(lambda: server.address in (tmp_path / "addresses.json").read_text(), "the address is saved")
        del names.records["_web._tcp.app.test", "SRV"]
        assert_emptied(site, server)
        for name in ("addresses.json", "discovered-app.json"):
            until(lambda: "pod.test" not in (tmp_path / name).read_text(), f"the removal is saved in {name}", 60)
    finally:
        site.stop()
        names.stop()


def test_a_deleted_host_name_loses_its_address_but_a_failed_lookup_keeps_it(tmp_path):
    names = NameServer()
    site = Site(tmp_path, None, {"resolver": {"servers": [names.address], "timeout": "300ms", "tries": 1}})
    try:
        server = site.server()
        names.records["app.test", "A"] = ["127.0.0.1"]
        site.program.config["pools"][0]["origins"] = [server.address.replace("127.0.0.1", "app.test")]
        site.program.config["state_directory"] = str(tmp_path)
        site.program.write_config()
        site.start()
        names.silent = True
        until(lambda: site.program.says("origin.unresolved"), "the lookup fails")
        assert_served(site, server)
        del names.records["app.test", "A"]
        names.silent = False
        site.knows()
        until(lambda: not server._open, "its keep-alive connections are closed")
        assert_unused(site, server)
        until(lambda: "app.test" not in (tmp_path / "addresses.json").read_text(), "the removal is saved", 60)
        names.records["app.test", "A"] = ["127.0.0.1"]
        assert_served(site, server)
    finally:
        site.stop()
        names.stop()


def test_a_public_fallback_resolver_does_not_delete_a_private_name(tmp_path):
    private, public = NameServer(), NameServer()
    site = Site(tmp_path, None, {"resolver": {"servers": [private.address, public.address], "timeout": "300ms"}})
    try:
        server = site.server()
        private.records["app.test", "A"] = ["127.0.0.1"]
        site.program.config["pools"][0]["origins"] = [server.address.replace("127.0.0.1", "app.test")]
        site.program.write_config()
        site.start()
        assert_served(site, server)
        private.silent = True
        until(lambda: site.program.says("origin.unresolved"), "the fallback resolver denies the name")
        assert_served(site, server)
    finally:
        site.stop()
        private.stop()
        public.stop()


def test_an_empty_list_in_a_file_differs_from_an_unreadable_file(tmp_path):
    path = tmp_path / "app.json"
    site = Site(tmp_path, {"file": str(path)})
    try:
        server = site.server()
        path.write_text(json.dumps({"origins": [{"address": server.address}]}))
        site.start()
        path.write_text("")
        until(lambda: site.pool()["discover"]["trouble"], "the truncated file is reported")
        assert_served(site, server)
        path.write_text('{"origins": []}')
        assert_emptied(site, server)
    finally:
        site.stop()
