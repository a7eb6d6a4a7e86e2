# SPDX-License-Identifier: Apache-2.0
"""A reload or a binary upgrade switches to new origins and targets only once they are resolved and checked."""
import concurrent.futures
import contextlib
import re
import signal
import socket
import threading
import urllib.request

import pytest

from clients import dig
from cluster import ZONE_NAME, Cluster
from discover_site import Site
from etcd import Etcd
from kubernetes import TOKEN, Kubernetes, endpoint_slice
from managed_cluster import ManagedCluster
from name_server import NameServer
from one_edge import HOST
from origin import plain
from ports import free_port
from program import NotReady
from wait import until

ROLLED_BACK = 2


class HeldResolver(NameServer):
    """It answers for new.app.test only while `may_answer` is set."""

    def __init__(self):
        super().__init__(ttl=300)
        self.was_asked, self.may_answer = threading.Event(), threading.Event()
        self.records.update({(f"{name}.app.test", "A"): ["127.0.0.1"] for name in ("old", "new")})

    def _answer(self, query):
        if query.question[0].name.labels[0] == b"new":
            self.was_asked.set()
            self.may_answer.wait(60)
        return super()._answer(query)


@pytest.fixture
def resolver():
    server = HeldResolver()
    yield server
    server.may_answer.set()
    server.stop()


def port(origin) -> str:
    return origin.address.rsplit(":", 1)[1]


def get(site, at: str | None = None) -> str:
    with site.client(at=at) as peer:
        peer.sock.sendall(b"GET /who HTTP/1.1\r\n" + HOST + b"\r\n")
        assert b" 200 " in peer.until(b"\r\n\r\n")
        return peer.exactly(3).decode()


def begin_reload(program) -> None:
    program.write_config()
    program.signal(signal.SIGHUP)


@pytest.fixture
def site(tmp_path, resolver):
    site = Site(tmp_path, None, {"resolver": {"servers": [resolver.address], "timeout": "30s"}})
    site.old, site.new, site.config = site.server(), site.server(), site.program.config
    site.old.answers["/who"], site.new.answers["/who"] = plain("old"), plain("new")
    site.config["workers"] = 1
    site.config["pools"][0]["origins"] = [{"address": f"old.app.test:{port(site.old)}"}]
    site.config["services"][0]["routes"] = [{"proxy": {"pool": "app"}}]
    site.tcp = f"127.0.0.1:{free_port()}"
    site.config["listeners"].append({"name": "tcp", "address": site.tcp, "tcp": {"pool": "app"}})
    site.program.write_config()
    yield site.start()
    site.stop()


def move(site, how: str, host: str) -> None:
    config, address = site.config, f"{host}:{port(site.new)}"
    route = config["services"][0]["routes"][0]
    if how in ("pool", "auth", "tcp"):
        config["pools"][1:] = [{"name": "next", "origins": [{"address": address}]}]
    if how == "host":
        config["pools"][0]["origins"] = [{"address": address}]
    elif how == "srv":
        config["pools"][0] = {"name": "app", "discover": {"srv": f"_http._tcp.{host}"}}
    elif how == "tcp":
        config["listeners"][-1]["tcp"]["pool"] = "next"
    elif how == "auth":
        config["guards"] = [{"name": "login", "forward_auth": {"pool": "next", "path": "/auth"}}]
        route.update(guards=["login"], proxy=site.new.address)
    else:
        route["proxy"] = "next" if how == "pool" else f"http://{address}"


@pytest.mark.parametrize("how", ("host", "pool", "implicit", "srv", "auth", "tcp"))
def test_the_old_origins_serve_until_the_new_name_resolves(site, resolver, how):
    at = site.tcp if how == "tcp" else None
    resolver.records["_http._tcp.new.app.test", "SRV"] = [f"0 1 {port(site.new)} new.app.test."]
    move(site, how, "misspelt.app.test")
    begin_reload(site.program)
    until(lambda: "would have no origin" in site.program.log(), "the reload is refused")
    move(site, how, "new.app.test")
    begin_reload(site.program)
    assert resolver.was_asked.wait(30)
    assert site.metric("meridian_config_reloads_total") == 0 and get(site, at) == "old"
    resolver.may_answer.set()
    until(lambda: site.metric("meridian_config_reloads_total") == 1, "the reload has ended")
    until(lambda: get(site, at) == "new", "the new origin serves")


def test_a_new_port_and_an_unresolved_pool_need_no_resolver(site, resolver):
    site.config["services"].append({"name": "later", "hosts": ["later.test"], "routes": [{"proxy": "later.app.test:80"}]})
    site.reload()
    resolver.silent = True
    move(site, "implicit", "old.app.test")
    site.reload()
    until(lambda: get(site) == "new", "the new origin serves")
    assert "not resolved or checked yet" not in site.program.log()


def test_a_new_route_may_precede_its_origins(site, tmp_path):
    (tmp_path / "later.json").write_text('{"origins": []}')
    site.config["pools"].append({"name": "later", "discover": {"file": str(tmp_path / "later.json")}})
    site.config["guards"] = [{"name": "login", "forward_auth": {"pool": "later", "path": "/auth"}}]
    site.config["listeners"][-1]["tcp"]["routes"] = [{"server_names": ["later.test"], "pool": "later"}]
    routes = site.config["services"][0]["routes"]
    routes += [{"path": {"prefix": "/later"}, "proxy": "later", "guards": ["login"]},
               {"match": {"methods": ["PUT"]}, "proxy": "later.app.test:80"}]
    site.reload()
    routes[0]["proxy"] = "later"
    begin_reload(site.program)
    until(lambda: "the pool later would have no origin" in site.program.log(), "an existing route cannot use it yet")
    assert get(site) == "old"


def test_new_origins_are_checked_first_and_stay_down(site):
    may_fail, sick = threading.Event(), site.server()
    sick.answers["/health"] = lambda _, peer: may_fail.wait(60) and peer.sock.sendall(plain("", "500 Sick"))
    site.config["pools"][0].update(origins=[{"address": each.address} for each in (sick, site.new)],
                                   health_check={"http": {"path": "/health"}, "timeout": "60s"})
    begin_reload(site.program)
    until(lambda: sick.seen, "the check has begun")
    assert get(site) == "old"
    may_fail.set()
    site.knows(sick, site.new)
    may_fail.clear()
    site.reload()
    assert "500" in site.pool()["origins"][0]["reason"] and {get(site) for _ in range(4)} == {"new"}


def test_a_reload_gives_up_on_a_silent_resolver(site):
    move(site, "host", "new.app.test")
    begin_reload(site.program)
    until(lambda: "gave no answer within 20 s" in site.program.log(), "the reload is refused", 60)
    assert get(site) == "old"
    move(site, "host", "old.app.test")
    site.reload()
    until(lambda: get(site) == "new", "the next reload works")


def test_a_shutdown_does_not_wait_for_a_reload(site, resolver):
    move(site, "host", "new.app.test")
    begin_reload(site.program)
    assert resolver.was_asked.wait(30)
    assert site.program.stop() == 0


def test_an_upgrade_waits_for_a_slow_resolver(site, resolver):
    move(site, "host", "misspelt.app.test")
    site.program.write_config()
    with pytest.raises(NotReady, match="origins.lost"):
        site.program.start()
    assert get(site) == "old"
    move(site, "host", "new.app.test")
    site.program.write_config()
    threading.Timer(4, resolver.may_answer.set).start()  # longer than a start waits
    site.program.start()
    assert resolver.may_answer.is_set()
    until(lambda: get(site) == "new", "the new process serves")


def test_a_gtm_upgrade_resolves_targets_that_were_not_saved(tmp_path, resolver):
    cluster = Cluster(tmp_path)
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.stop)
        cluster.add_region("eu-west", 1)
        gtm = cluster.add_gtm("gtm-1").start()
        gtm.config["dns"]["resolvers"] = [resolver.address]
        gtm.write_config()
        with open(gtm.config["dns"]["zones"][0]["file"], "a") as zone:
            zone.write("cdn IN ALIAS new.app.test.\n")
        threading.Timer(1, resolver.may_answer.set).start()
        old = gtm.process
        gtm.start()
        assert resolver.may_answer.is_set() and old.wait(30) == 0
        assert set(dig(cluster.dns("gtm-1"), f"cdn.{ZONE_NAME}").addresses) == {"127.0.0.1"}


def test_registry_watches_survive_until_their_credentials_change(site, tmp_path):
    api, token = Kubernetes(), tmp_path / "token"
    api.server.socket.listen(128)
    api.slices["a"] = endpoint_slice("a", 1, site.new.address)
    token.write_text(TOKEN)
    source = {"service": "app", "namespace": "shop", "server": api.url, "token_file": str(token)}
    site.config["pools"] = [{"name": f"app{i or ''}", "discover": {"kubernetes": dict(source)}} for i in range(100)]
    with contextlib.ExitStack() as stack:
        stack.callback(api.stop)
        site.reload()
        until(lambda: len(api.watched_from) == 100, "all pools are watched")
        token = token.rename(tmp_path / "moved")  # as in the next revision of a rollout
        for pool in site.config["pools"]:
            pool["discover"]["kubernetes"]["token_file"] = str(token)
        site.reload()
        site.reload()
        assert (api.lists, len(api.watched_from), get(site)) == (100, 100, "new")
        del site.config["pools"][1:]
        site.reload()
        api.send(api.event("MODIFIED", endpoint_slice("a", 2, site.old.address)))
        site.knows(site.old)
        api.send('{"type": "ERROR", "object": {"kind": "Status", "code": 410}}\n')
        until(lambda: len(api.watched_from) == 101, "the next watch uses the moved token")
        token.write_text("revoked")
        site.reload()
        assert "401" in site.pool()["discover"]["trouble"] and get(site) == "old"


def test_an_etcd_watch_outlives_its_configuration(site, tmp_path):
    def n_watches() -> int:
        with urllib.request.urlopen(f"{etcd.url}/metrics", timeout=10) as metrics:
            return int(re.search(rb'grpc_server_started_total{grpc_method="Watch",grpc_service="etcd.* (\d+)', metrics.read())[1])

    etcd = Etcd(tmp_path / "etcd")
    with contextlib.ExitStack() as stack:
        stack.callback(etcd.kill)
        etcd.start().ctl("put", "/app/1", site.new.address)
        site.config["pools"] = [{"name": "app", "discover": {"etcd": {"endpoints": [etcd.url], "prefix": "/app/"}}}]
        site.reload()
        until(lambda: n_watches() == 1, "the pool is watched")
        site.reload()
        move(site, "pool", "misspelt.app.test")
        begin_reload(site.program)
        until(lambda: "would have no origin" in site.program.log(), "the reload is refused")
        etcd.ctl("put", "/app/1", site.old.address)
        site.knows(site.old)
        assert n_watches() == 1
        etcd.kill()  # to reconnect, the watch reads its settings again
        etcd.start().ctl("put", "/app/1", site.new.address)
        site.knows(site.new)


@pytest.fixture
def cluster(tmp_path, resolver):
    cluster = ManagedCluster(tmp_path)
    try:
        cluster.add_region("eu-west", 1)
        cluster.add_gtm("gtm-1")
        cluster.files["rollout.yaml"]["wait"] = "0s"
        cluster.files["edge.yaml"]["resolver"] = {"servers": [resolver.address]}
        cluster.files["gtm.yaml"]["dns"]["resolvers"] = [resolver.address]
        cluster.files["zones/main.zone"] += "cdn IN ALIAS old.app.test.\n"
        host, number = next(iter(cluster.origins.values())).address.split(":")
        resolver.records["origin.app.test", "A"] = [host]
        cluster.files["regions/eu-west/edge.yaml"]["pools"][0]["origins"] = [{"address": f"origin.app.test:{number}"}]
        yield cluster.deploy()
    finally:
        cluster.stop()


def test_a_rollout_to_an_unknown_name_fails_unless_it_is_forced(cluster, resolver):
    def alias():
        return set(dig(cluster.dns("gtm-1"), f"cdn.{ZONE_NAME}").addresses)

    zone, gtm = cluster.files["zones/main.zone"], cluster.gtms["gtm-1"]
    cluster.files["zones/main.zone"] = zone.replace("old.app", "misspelt.app")
    assert "misspelt.app.test" in cluster.apply(status=ROLLED_BACK)
    assert alias() == {"127.0.0.1"} and not gtm.says("target.nxdomain")
    resolver.records["new.app.test", "A"] = ["127.0.0.2"]
    cluster.files["zones/main.zone"] = zone.replace("old.app", "new.app")
    cluster.rollout("apply", cluster.write_directory())
    assert resolver.was_asked.wait(30) and alias() == {"127.0.0.1"}
    resolver.may_answer.set()
    assert cluster.await_end()["state"] == "complete" and alias() == {"127.0.0.2"}

    cluster.files["regions/eu-west/edge.yaml"]["pools"][0]["origins"] = [{"address": "misspelt.app.test:80"}]
    n_reloads = cluster.metric("eu-west-1", "meridian_config_reloads_total")
    assert "would have no origin" in cluster.apply(status=ROLLED_BACK)
    assert cluster.metric("eu-west-1", "meridian_config_reloads_total") == n_reloads
    cluster.apply("--force")
    assert cluster.get("eu-west-1", "/")[0] == 503
    resolver.silent = True  # an undo remembers the addresses
    cluster.rollout("undo", "--wait")
    assert cluster.get("eu-west-1", "/")[0] == 200


def test_an_undo_ends_a_fetch_that_cannot_move(cluster):
    with socket.create_server(("127.0.0.1", 0)) as silent, concurrent.futures.ThreadPoolExecutor() as threads:
        silent.settimeout(30)
        cluster.files["edge.yaml"]["stores"] = [{"name": "main", "memory": "16MiB"}]
        cluster.routes.append({"path": {"prefix": "/hangs"}, "proxy": f"127.0.0.1:{silent.getsockname()[1]}",
                               "cache": {"store": "main"}, "request_headers": {"set": {"X-Key": "1"}}})
        cluster.apply("--force")
        response = threads.submit(cluster.get, "eu-west-1", "/hangs")
        with silent.accept()[0]:
            cluster.rollout("undo", "--wait")
            assert response.result()[0] == 504
