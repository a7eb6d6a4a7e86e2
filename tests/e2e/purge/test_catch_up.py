# SPDX-License-Identifier: Apache-2.0
"""An edge that restarts while its origin is down serves its disk, after a bounded wait for missed purges."""
import json

import pytest

from cluster import WWW
from share_site import Sharing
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
    path = site.on_disk()
    site.edges[OTHER].stop()
    if fate == "evicted meanwhile":
        edge.stop()
    if fate == "forgotten":
        until(lambda: site.ctl(GTM, "forget", OTHER), "it is forgotten")
    else:
        site.ctl(GTM, "cluster", "evict", site.keys, OTHER)
    if fate != "evicted meanwhile":
        until(lambda: OTHER not in [member["name"] for member in site.status(EDGE)["view"]["members"]], "it is removed")
        edge.stop()
    gtm.stop()
    site.stop_origins()
    gtm.start()
    edge.start()
    got = until(lambda: (got := site.get(EDGE, path)).status == 200 and got, "the disk is served", 60)
    assert got.body == b"old"
    assert got.cache == "hit" or fate != "evicted earlier"
    until(lambda: not site.waits(EDGE), "status lists no wait")
    assert "cache.purge_wait_timeout" not in edge.log()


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
    assert site.get(EDGE, kept).status >= 500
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
