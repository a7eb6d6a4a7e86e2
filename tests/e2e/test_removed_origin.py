# SPDX-License-Identifier: Apache-2.0
"""No request waits behind a fetch from an origin that a reload or service discovery has removed."""
import contextlib
import http.client
import json
import re
import select
import threading

import pytest

from cluster import WWW
from discover_site import Site
from origin import plain
from wait import until

DEADLINE_S = 25  # well below the origin's timeouts of 60 s
SLICE_BYTES = 64 * 1024


def cacheable(body: str) -> bytes:
    return plain(body, Cache_Control="max-age=600")


class MovingSite(Site):
    """Each route leads to `old` in its own way, until remove_old()."""

    def __init__(self, folder):
        super().__init__(folder, None)
        self.old, self.new, self.list = self.server(), self.server(), folder / "origins.json"
        self.may_answer, self.clients = threading.Event(), []
        self.program.config["stores"] = [{"name": "main", "memory": "16MiB"}]
        self.point_at(self.old)
        self.discover(self.old)

    def discover(self, origin) -> None:
        self.list.with_suffix(".new").write_text(json.dumps({"origins": [{"address": origin.address}]}))
        self.list.with_suffix(".new").rename(self.list)

    def point_at(self, origin) -> None:
        config, is_old = self.program.config, origin is self.old
        pools = {"same": origin, "blue": self.old, "green": self.new}
        config["pools"] = [{"name": name, "origins": [{"address": each.address}]} for name, each in pools.items()] + [
            {"name": "grown", "origins": sorted({self.old.address, origin.address})},
            {"name": "app", "discover": {"file": str(self.list)}},
            {"name": "queue", "origins": [{"address": origin.address, "max_connections": 1}], "queue": {"max": 2, "timeout": "60s"}}]
        proxies = {"": "green", "same": "same", "implicit": origin.address, "switch": "blue" if is_old else "green", "file": "app",
                   "grown": "grown", "slices": "same", "secret": "same", **({"added": "blue"} if is_old else {})}
        routes = {name: {"path": {"prefix": f"/{name}"}, "proxy": proxy, "cache": {"store": "main"}} for name, proxy in proxies.items()}
        routes["slices"]["cache"]["slice"] = "64KiB"
        routes["secret"]["request_headers"] = {"set": {"X-Key": origin.name}}
        config["services"][0]["routes"] = [*routes.values(), {"path": {"prefix": "/queue"}, "proxy": "queue"}]
        self.program.write_config()

    def remove_old(self) -> None:
        self.point_at(self.new)
        self.reload()

    def stall(self, path: str, n_bytes: int = 0) -> None:
        """`old` sends this much of its response, and the rest after `may_answer`."""
        def play(_, peer):
            peer.sock.sendall(cacheable("old")[:n_bytes])
            self.may_answer.wait(90)
            with contextlib.suppress(OSError):
                peer.sock.sendall(cacheable("old")[n_bytes:])
        self.old.answers[path], self.new.answers[path] = play, cacheable("new")

    def send(self, path: str) -> http.client.HTTPConnection:
        n_before = self.metric("meridian_edge_requests_total")
        self.clients.append(http.client.HTTPConnection(self.at, timeout=DEADLINE_S))
        self.clients[-1].request("GET", path, headers={"Host": WWW})
        until(lambda: self.metric("meridian_edge_requests_total") > n_before, "the edge has the request")
        return self.clients[-1]


def body(client) -> str:
    return client.getresponse().read().decode()


@pytest.fixture
def site(tmp_path):
    site = MovingSite(tmp_path)
    yield site.start()
    site.may_answer.set()
    for client in site.clients:
        client.close()
    site.stop()


def test_waiting_and_new_requests_get_the_new_origin(site):
    paths = ("/same", "/same/private", "/implicit", "/switch", "/added", "/slices")
    for path in (*paths, "/queue", "/grown"):
        site.stall(path)
    site.new.answers["/same/private"] = plain("new", Cache_Control="private")
    in_flight, slow = site.send("/queue"), site.send("/grown")
    waiting = [(path, site.send(path)) for path in (*paths, "/queue") * 2]
    site.remove_old()
    joined = site.send("/grown")
    for path, client in waiting + [(path, site.send(path)) for path in paths]:
        assert body(client) == "new", path
    site.may_answer.set()
    assert [body(client) for client in (in_flight, slow, joined)] == ["old"] * 3
    assert len(site.old.requests("/grown")) == 1, "an origin that stays keeps request collapsing"


def test_discovery_frees_waiting_requests_and_a_background_refresh(site):
    site.old.answers["/file/stale"] = plain("old", Cache_Control="max-age=1, stale-while-revalidate=600", Age="2")
    assert body(site.send("/file/stale")) == "old"
    site.stall("/file/stale")
    site.stall("/file")
    assert body(site.send("/file/stale")) == "old"
    waiting = [site.send("/file") for _ in range(3)]
    site.discover(site.new)
    assert [body(client) for client in waiting] == ["new"] * 3 and len(site.new.requests("/file")) == 1
    until(lambda: body(site.send("/file/stale")) == "new", "the response is refreshed", DEADLINE_S)


def test_a_late_response_reaches_its_client_but_not_the_cache(site):
    site.stall("/same", -1)
    begun = site.send("/same").getresponse()
    site.remove_old()
    assert body(site.send("/same")) == "new"
    site.may_answer.set()
    assert begun.read() == b"old" and body(site.send("/same")) == "new" and len(site.new.requests("/same")) == 1


def test_a_sliced_download_continues_and_what_cannot_move_may_be_slow(site):
    def one_slice(seen, peer):
        first = int(re.search(r"\d+", seen.header("Range"))[0])
        peer.sock.sendall(plain(b"x" * SLICE_BYTES, "206 Partial Content", ETag='"1"', Cache_Control="max-age=600",
                                Content_Range=f"bytes {first}-{first + SLICE_BYTES - 1}/{4 * SLICE_BYTES}"))

    site.new.answers["/slices"] = one_slice
    site.old.answers["/slices"] = lambda seen, peer: one_slice(seen, peer) if "=0-" in seen.header("Range") else site.may_answer.wait(90)
    site.stall("/same", -1)
    site.stall("/secret")
    sliced, begun, secret = site.send("/slices").getresponse(), site.send("/same").getresponse(), site.send("/secret")
    site.remove_old()
    assert len(sliced.read()) == 4 * SLICE_BYTES
    assert not select.select([secret.sock], [], [], 8)[0], "the request outlasts the limit of an undo"
    site.may_answer.set()
    assert body(secret) == "old" and not site.new.requests("/secret"), "one origin's key must not reach another"
    assert begun.read() == b"old"


def test_a_request_follows_its_host_to_another_service(site):
    site.stall("/same")
    waiting, other = site.send("/same"), site.server()
    site.point_at(site.new)
    services = site.program.config["services"]
    services.append(services[0] | {"name": "split-off"})
    services[0].update(hosts=["other.test"], routes=[{"proxy": other.address}])
    site.reload()
    assert body(waiting) == "new" and not other.seen


def test_a_request_does_not_move_without_its_proxy_header(site):
    site.stall("/same")
    site.stall("/switch")
    staying, moving = site.send("/same"), site.send("/switch")
    site.point_at(site.new)
    site.program.config["pools"][0]["proxy_protocol"] = "v1"
    site.reload()
    assert body(moving) == "new"
    site.may_answer.set()
    assert body(staying) == "old"
