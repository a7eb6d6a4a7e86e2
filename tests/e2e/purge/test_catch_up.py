# SPDX-License-Identifier: Apache-2.0
"""An edge that restarts while its origin is down serves its disk, after a bounded wait for missed purges."""
import contextlib
import gzip
import http.client
import json
import random

import pytest

from cache_origin import ok
from cluster import WWW
from share_site import Sharing
from test_cache_slices import File
from wait import until

EDGE, STRICT, OTHER, GTM = "eu-west-1", "eu-west-2", "us-east-1", "gtm-1"


class Site(Sharing):
    def __init__(self, folder, n_edges: int):
        super().__init__(folder, {"eu-west": n_edges, "us-east": 1}, cache={}, disk="64MiB")
        for edge in self.edges.values():
            edge.config["timeouts"]["drain_notice"] = "0s"

    def on_disk(self, edge: str = EDGE, **headers: str) -> str:
        path, puts = self.publish("old", **headers), self.metric(edge, "meridian_cache_disk_puts_total")
        assert self.get(edge, path).body == b"old"
        until(lambda: self.metric(edge, "meridian_cache_disk_puts_total") > puts, "it is on the disk")
        return path

    def head(self, path: str) -> tuple[int, str | None]:
        with contextlib.closing(http.client.HTTPConnection(self.http(EDGE), timeout=30)) as conn:
            conn.request("HEAD", path, headers={"Host": WWW})
            response = conn.getresponse()
            return response.status, response.getheader("ETag")

    def stop_origins(self) -> None:
        for origin in self.origins.values():
            origin.stop()

    def waits(self, member: str = GTM) -> str:
        problems = json.loads(self.ctl(member, "status", "--json"))["problems"]
        return "\n".join(problem["text"] for problem in problems if "missed purges" in problem["text"])


@pytest.fixture
def site(tmp_path, request):
    site = Site(tmp_path, getattr(request, "param", 1))
    try:
        yield site
    finally:
        site.stop()


@pytest.mark.parametrize("fate", ["evicted earlier", "evicted meanwhile", "forgotten"])
def test_a_removed_member_causes_no_wait(site, fate):
    edge, gtm = site.edges[EDGE], site.gtms[GTM]
    site.start().settle()
    site.ctl(OTHER, "purge", "--wait", f"//{WWW}/earlier")
    path = site.on_disk()
    site.edges[OTHER].stop()
    if fate == "evicted meanwhile":
        edge.stop()
    if fate == "forgotten":
        until(lambda: site.ctl(GTM, "forget", OTHER), "it is forgotten")
    else:
        site.ctl(GTM, "cluster", "evict", site.keys, OTHER, status=int(fate == "evicted meanwhile"))
    if fate != "evicted meanwhile":
        until(lambda: OTHER not in [member["name"] for member in site.status(EDGE)["view"]["members"]], "it is removed")
        edge.stop()
    gtm.stop()
    site.stop_origins()
    gtm.start()
    edge.start()
    got = until(lambda: (got := site.get(EDGE, path)).status == 200 and got, "the disk is served", 60)
    assert got.body == b"old"
    assert fate == "forgotten" or got.cache == ("hit" if fate == "evicted earlier" else "stale")
    assert site.head(path) == (200, '"old"')
    until(lambda: not site.waits(EDGE), "status lists no wait")
    assert "cache.purge_wait_timeout" not in edge.log()


def test_the_fallback_covers_head_slices_and_compression(site):
    edge, data = site.edges[EDGE], random.Random(1).randbytes(200_000)
    routes = edge.config["services"][0]["routes"]
    routes[0]["compress"] = ["gzip"]
    routes.append(routes[0] | {"path": {"prefix": "/sliced"}, "cache": {"store": "main", "slice": "64KiB"}})
    site.start().settle()
    site.edges[OTHER].stop()
    until(lambda: site.ctl(GTM, "forget", OTHER), "it is forgotten")
    until(lambda: OTHER not in [member["name"] for member in site.status(EDGE)["view"]["members"]], "it is removed")
    page, changed, purged = (site.on_disk() for _ in range(3))
    puts = site.metric(EDGE, "meridian_cache_disk_puts_total")
    sliced, text = site.serve(File(data), "/sliced"), site.serve(ok("old " * 2000, Content_Type="text/plain", Cache_Control="max-age=3600"))
    assert site.get(EDGE, sliced).body == data and site.get(EDGE, text).status == 200
    until(lambda: site.metric(EDGE, "meridian_cache_disk_puts_total") >= puts + 5, "four slices and the text are on the disk")
    edge.stop()
    for path in (page, purged, sliced, text):
        site.serve(ok("down", "503 Service Unavailable", Cache_Control="no-store"), path)
    site.publish("new", changed)
    edge.start()
    until(lambda: not site.waits(EDGE), "the wait is over", 60)
    assert site.head(changed) == (200, '"new"')
    assert site.head(page) == site.head(purged) == (200, '"old"')
    site.ctl(EDGE, "purge", f"//{WWW}{purged}")
    assert site.head(purged)[0] == 503
    assert site.get(EDGE, sliced, Range="bytes=100000-").body == data[100000:]
    assert site.get(EDGE, sliced).body == data
    for _ in range(3):
        assert gzip.decompress(site.get(EDGE, text, Accept_Encoding="gzip").body) == b"old " * 2000


def test_a_store_that_a_reload_adds_waits_too(site):
    edge = site.edges[EDGE]
    site.start().settle()
    site.edges[OTHER].stop()
    path = site.on_disk()
    edge.stop()
    site.publish("new", path)
    stores, route = edge.config.pop("stores"), edge.config["services"][0]["routes"][0]
    cache = route.pop("cache")
    edge.write_config()
    edge.start()
    edge.config["stores"], route["cache"] = stores, cache
    site.reload(EDGE)
    assert until(lambda: (got := site.get(EDGE, path)).cache != "-" and got, "the store is in use").body == b"new"
    assert site.requests(path)[-1].header("If-None-Match") == '"old"'


@pytest.mark.parametrize("site", [2], indirect=True)
def test_the_wait_for_an_absent_edge_is_reported_and_ends(site):
    edge, strict = site.edges[EDGE], site.edges[STRICT]
    strict.config["purge"] = {"strict": "1h"}
    site.start().settle()
    site.edges[OTHER].stop()
    kept, purged, soft, changed, unread = (site.on_disk() for _ in range(5))
    until_stale = site.on_disk(Cache_Control="max-age=3600, must-revalidate")
    expired = site.on_disk(Cache_Control="max-age=2, must-revalidate")
    guarded = site.on_disk(STRICT)
    site.ctl(EDGE, "purge", f"//{WWW}{purged}")
    for program in (edge, strict):
        program.stop()
    site.stop_origins()
    strict.start()
    edge.start()
    assert site.get(EDGE, kept).status >= 500 and site.head(kept)[0] >= 500
    until(lambda: OTHER in site.waits(), "status names the absent edge")
    until(lambda: any("cache.purge_wait " in line and OTHER in line for line in edge.log().splitlines()), "so does the log")

    until(lambda: site.get(EDGE, kept).body == b"old", "the wait ends", 60, 0.5)
    assert "cache.purge_wait_timeout" in edge.log() and "cache.purge_wait_timeout" in strict.log()
    assert site.get(EDGE, until_stale).body == site.get(EDGE, soft).body == site.get(EDGE, changed).body == b"old"
    site.ctl(EDGE, "purge", f"//{WWW}{soft}")
    for name, path in ((EDGE, purged), (EDGE, soft), (EDGE, expired), (STRICT, guarded)):
        assert site.get(name, path).status >= 500, path
    until(lambda: not site.waits(), "status no longer lists a wait")

    old = edge.process
    edge.start()  # a binary upgrade
    assert old.wait(60) == 0
    assert site.get(EDGE, kept).body == site.get(EDGE, unread).body == b"old"

    site.publish("new", changed)
    for origin in site.origins.values():
        origin.start()
    until(lambda: site.get(EDGE, purged).status == 200, "the origin is back")
    assert site.get(EDGE, changed, Cache_Control="max-stale").body == b"new"


@pytest.mark.parametrize("site", [2], indirect=True)
def test_an_upgraded_edge_vouches_for_the_time_before_its_upgrade(site):
    edge, peer = site.edges[EDGE], site.edges[STRICT]
    site.start().settle()
    until(lambda: "revalidate_before=0" in peer.log(), "the peer has caught up")
    kept, purged = site.on_disk(), site.on_disk()
    site.edges[OTHER].stop()
    edge.stop()
    site.ctl(STRICT, "purge", f"//{WWW}{purged}")
    old = peer.process
    peer.start()
    assert old.wait(60) == 0
    site.stop_origins()
    edge.start()
    got = until(lambda: (got := site.get(EDGE, kept)).status == 200 and got, "the disk is served", 60)
    assert got.cache == "hit" and site.get(EDGE, purged).status >= 500
