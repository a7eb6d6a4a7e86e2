# SPDX-License-Identifier: Apache-2.0
"""Servers by a real etcd, and by what the API of Kubernetes says, while clients ask without pause."""
import json

import pytest

from etcd import Etcd
from kubernetes import TOKEN, Kubernetes, endpoint_slice
from load import Load
from discover_site import Site, come_and_go, is_asked, is_left
from wait import until


@pytest.fixture(scope="module")
def etcd(tmp_path_factory):
    etcd = Etcd(tmp_path_factory.mktemp("etcd")).start()
    yield etcd
    etcd.kill()


def test_servers_of_etcd_come_and_go(etcd, tmp_path):
    site = Site(tmp_path, {"etcd": {"endpoints": [etcd.url], "prefix": "/come-and-go/"}})
    there = set()

    def tell(*servers):
        now = {server.address for server in servers}
        for address in now - there:
            etcd.ctl("put", f"/come-and-go/{address}", address)
        for address in there - now:
            etcd.ctl("del", f"/come-and-go/{address}")
        there.clear()
        there.update(now)
    tell(site.server())
    site.start()
    come_and_go(site, tell)
    site.stop()


def test_etcd_is_followed_lost_and_regained(etcd, tmp_path):
    site = Site(tmp_path, {"etcd": {"endpoints": ["http://127.0.0.1:1", etcd.url], "prefix": "/app/"}})
    one, two, three = site.server(), site.server(), site.server()
    etcd.ctl("put", "/app/1", one.address)
    etcd.ctl("put", "/apples", "192.0.2.1:80")
    site.start()
    load = Load(site.at)
    try:
        site.knows(one)
        etcd.ctl("put", "/app/2", json.dumps({"address": two.address, "weight": 2}))
        is_asked(two, load)
        etcd.ctl("del", "/app/1")
        is_left(one, load)
        etcd.ctl("put", "/app/2", "no server at all")  # and the one that was there stays
        etcd.kill()
        until(lambda: site.program.says("discover.trouble"), "the loss is known")
        is_asked(two, load)
        etcd.start()
        etcd.ctl("put", "/app/3", three.address)
        is_asked(three, load)
        until(lambda: site.program.says("discover.well"), "it is well again")
    finally:
        load.end()
        site.stop()
    assert not load.failed


def test_etcd_forgets_revisions_and_leases_end(etcd, tmp_path):
    site = Site(tmp_path, {"etcd": {"endpoints": [etcd.url], "prefix": "/leased/"}, "min_servers": 0})
    one, two = site.server(), site.server()
    etcd.ctl("put", "/leased/1", one.address)
    site.start()
    try:
        site.knows(one)
        lease = etcd.ctl("lease", "grant", "2").split()[1]
        etcd.ctl("put", "--lease", lease, "/leased/2", two.address)
        site.knows(one, two)
        site.knows(one)  # when its time is over
        etcd.kill()
        etcd.start()
        etcd.ctl("del", "/leased/1")
        revision = json.loads(etcd.ctl("get", "/leased/", "-w", "json").splitlines()[0])["header"]["revision"]
        etcd.ctl("compact", str(revision))
        etcd.ctl("put", "/leased/2", two.address)
        site.knows(two)
    finally:
        site.stop()


@pytest.fixture
def cluster_api(tmp_path):
    api = Kubernetes()
    (tmp_path / "token").write_text(TOKEN + "\n")
    yield api
    api.stop()


def test_kubernetes_is_followed_through_all_that_it_does(cluster_api, tmp_path):
    api = cluster_api
    site = Site(tmp_path, {"kubernetes": {"service": "app", "namespace": "shop", "port": "http", "server": api.url,
                                          "token_file": str(tmp_path / "token")}})
    one, two, three = site.server(), site.server(), site.server()
    api.slices["a"] = endpoint_slice("a", 7, one.address)
    site.start()
    load = Load(site.at)
    try:
        site.knows(one)
        until(lambda: api.watched_from == ["100"], "it watches from the list's version")
        added = api.event("ADDED", endpoint_slice("b", 101, two.address))
        api.send(added[:40])  # a line comes in pieces
        api.send(added[40:] + added)  # and twice
        is_asked(two, load)
        api.send(json.dumps({"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "150"}}}) + "\n")
        api.send(api.event("MODIFIED", endpoint_slice("a", 151, one.address, ready=False)))
        is_left(one, load)
        lost = api.event("ADDED", endpoint_slice("c", 152, three.address))
        api.send(lost[:50])  # the stream is cut within a line: the next list has it
        api.end()
        until(lambda: len(api.watched_from) == 2, "it watches again")
        assert api.watched_from[1] == str(api.version)
        is_asked(three, load)
        lists = api.lists
        api.event("DELETED", endpoint_slice("b", 160))
        api.send(json.dumps({"type": "ERROR", "object": {"kind": "Status", "code": 410}}) + "\n")
        until(lambda: api.lists == lists + 1, "what was forgotten is asked for as a whole")
        is_left(two, load)
        api.forgotten = True
        api.end()
        until(lambda: api.lists == lists + 3, "likewise")
    finally:
        load.end()
        site.stop()
    assert not load.failed


def test_kubernetes_refuses_until_the_token_is_renewed(cluster_api, tmp_path):
    api = cluster_api
    (tmp_path / "token").write_text("an old one")
    site = Site(tmp_path, {"kubernetes": {"service": "app", "namespace": "shop", "server": api.url,
                                          "token_file": str(tmp_path / "token")}})
    one = site.server()
    api.slices["a"] = endpoint_slice("a", 7, one.address)
    try:
        site.program.start()
        until(lambda: site.program.says("Unauthorized"), "the log says why")
        (tmp_path / "token").write_text(TOKEN)
        site.knows(one)
    finally:
        site.stop()
