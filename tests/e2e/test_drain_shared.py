# SPDX-License-Identifier: Apache-2.0
"""In a drained region that shares its cache, an object at another edge is a hit too."""
import pytest

from cache_origin import ok
from cluster import WWW
from drain_site import FILE, GTM, Site
from rescue_site import EU
from wait import until

OWNER = "eu-west-2"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("drain"), 2)
    for edge in site.edges.values():
        edge.config["services"][0]["routes"].append(
            {"path": {"prefix": "/shared/"}, "proxy": {"pool": "app"}, "cache": {"store": "main", "share": "region"}})
    try:
        yield site.start().knows(EU, "us-east").knows(OWNER, "us-east")
        assert site.edges[EU].stop() == 0
    finally:
        site.stop()


def owned(site: Site, response: bytes) -> str:
    """Returns the path of a response that only OWNER has cached."""
    def find() -> str | None:
        path = site.cached("shared", OWNER)
        return path if "," in site.ask(path).headers["Cache-Status"] else None

    path = until(find, "OWNER owns a key")
    site.ctl(EU, "purge", f"//{WWW}{path}", "--wait")
    site.near.answers[path] = response
    site.ask(path, OWNER)
    return path


def test_only_fresh_hits_come_from_the_owner(site):
    fresh, posted, purged, down = (owned(site, ok("near", Cache_Control="max-age=3600")) for _ in range(4))
    large = owned(site, ok(FILE[:1 << 20], Cache_Control="max-age=3600"))
    stale = owned(site, ok("near", Cache_Control="max-age=10, stale-if-error=999", Age="20", ETag='"1"'))
    site.ask(stale)
    paths = fresh, posted, purged, down, large, stale
    fetches = [len(site.near.requests(path)) for path in paths]
    with site.drained("region"):
        site.uses("us-east", OWNER)
        assert site.ask(fresh).body == b"near" and site.ask(large).body == FILE[:1 << 20]
        assert site.ask(fresh).headers["Cache-Status"] == "meridian; hit"
        site.ask(posted, body="change")
        site.ctl(EU, "purge", f"//{WWW}{purged}", "--wait")
        assert [site.ask(path).body for path in (posted, purged, stale)] == [b"far"] * 3
        site.override(GTM, "eu-west", "down")
        site.shows(fresh, b"far")
        assert site.ask(down).body == b"far"
        site.order("drain", "region")
        site.shows(fresh, b"near")
        site.edges[OWNER].kill()
        assert site.ask(down).body == b"far"
    assert [len(site.near.requests(path)) for path in paths] == fetches
