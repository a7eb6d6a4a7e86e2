# SPDX-License-Identifier: Apache-2.0
"""A drained region or edge serves its fresh cache hits and forwards the rest, unless its content is bad."""
import contextlib
import http.client
import socket

import pytest

from cache_origin import ok
from cluster import WWW
from conductor import Conductor, allow_drills, ask
from drain_site import DRAINS, FILE, GTM, SLICE, Site, add_shield, shows_offload
from probe_proof import probe_headers
from rescue_site import EU, US
from wait import until


@pytest.fixture(scope="module")
def started(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("drain"), 1)
    try:
        yield allow_drills(site).start()
        assert site.edges[EU].stop() == 0
    finally:
        site.stop()


@pytest.fixture
def site(started):
    return started.knows(EU, "us-east")


@pytest.mark.parametrize("what", DRAINS)
def test_only_fresh_hits_stay_in_the_region(site, what):
    fresh, posted, purged = site.cached(), site.cached(), site.cached()
    stale = [site.cached(control=control, Age="20", ETag='"1"') for control in ("max-age=10", "max-age=10, stale-while-revalidate=999")]
    with site.drained(what):
        missed = site.counted(EU, "missed")
        hit = site.ask(fresh)
        assert (hit.body, hit.headers["Cache-Status"]) == (b"near", "meridian; hit")
        assert site.ask(fresh, Range="bytes=1-2").body == b"ea"
        assert site.ask(posted, body="change").body == b"far"
        site.ctl(US, "purge", f"//{WWW}{purged}", "--wait")
        assert [site.ask(path).body for path in (posted, purged, *stale)] == [b"far"] * 4
        assert site.served_by("/memory/new") == site.served_by("/sliced/new") == "us-east"
        assert site.counted(EU, "missed") == missed
    assert site.ask(fresh).body == b"near"
    assert [len(site.near.requests(path)) for path in (fresh, posted, purged, *stale)] == [1] * 5


def test_hits_come_from_disk_after_a_restart(site):
    page, file = site.cached("disk", Vary="Accept-Language"), site.file("sliced-disk", 3 * SLICE + 9)
    site.ask(file)
    with site.drained():
        site.restart()
        assert site.ask(page).body == b"near" and site.ask(file).body == FILE[:3 * SLICE + 9]
    assert (len(site.near.requests(page)), len(site.near.requests(file)), site.far.requests(file)) == (1, 4, [])


@pytest.mark.parametrize("route", ["sliced", "sliced-disk"])
def test_a_missing_or_stale_slice_forwards_the_whole_request(site, route):
    file = site.file(route, 3 * SLICE, far_tag='"2"')
    site.ask(file, Range=f"bytes=0-{2 * SLICE - 1}")
    with site.drained():
        part = site.ask(file, Range=f"bytes=5-{SLICE + 5}")
        assert (part.body, part.headers["ETag"]) == (FILE[5:SLICE + 6], '"1"')
        assert site.ask(file).body == FILE[:3 * SLICE]
        assert site.ask(file, Range=f"bytes=0-1,{2 * SLICE}-").headers["ETag"] == '"2"'
        site.ctl(EU, "purge", f"//{WWW}{file}", "--soft", "--here")
        assert site.ask(file, Range="bytes=0-1").headers["ETag"] == '"2"'
    assert len(site.near.requests(file)) == 2


@pytest.mark.parametrize("route, far_tag, needs_origin", [
    ("sliced", '"2"', False), ("sliced-disk", '"1"', False), ("sliced-disk", '"2"', True)])
def test_a_download_outlasts_a_purge_of_its_slices(site, route, far_tag, needs_origin):
    """The local origins are the last resort: a slice is gone from disk, and the other region has another version."""
    file = site.file(route, far_tag=far_tag)

    def is_cached() -> bool:
        before = len(site.near.requests(file))
        return site.ask(file).body == FILE and len(site.near.requests(file)) == before

    until(is_cached, "every slice is cached")
    fetches = len(site.near.requests(file))
    with site.drained(), contextlib.closing(http.client.HTTPConnection(site.http(EU), timeout=30)) as client:
        client.request("GET", file, headers={"Host": WWW})
        client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 * 1024)
        download = client.getresponse()
        assert not site.far.requests(file)
        site.ctl(EU, "purge", f"//{WWW}{file}", "--here")
        for index in (44, 47):  # a lookup deletes the purged slice
            site.ask(file, Range=f"bytes={index * SLICE}-{index * SLICE}")
        assert download.read() == FILE
    assert (len(site.near.requests(file)) > fetches) == needs_origin


def test_a_miss_is_cached_if_no_other_edge_can_take_it(site):
    assert site.edges[US].stop() == 0
    try:
        site.knows(EU).order("drain", "edge")
        assert site.ask(site.cached()).headers["Cache-Status"] == "meridian; hit"
        site.order("drain", "edge", "--bad-content")
        page = site.cached()
        site.near.answers[page] = ok("fixed")
    finally:
        site.order("undrain", "edge")
        site.edges[US].start()
    assert site.ask(page).body == b"fixed"


@pytest.mark.parametrize("what", DRAINS)
def test_bad_content_is_neither_served_nor_kept(site, what):
    page, other = site.cached("disk"), site.cached()
    site.near.answers[page] = ok("fixed")
    site.ask(other, US)
    with site.drained(what):
        assert "bad content" in site.order("drain", what, "--bad-content")
        site.shows(page, b"far")
        until(lambda: "bad content" in site.ctl(GTM, "status"), "the status shows it")
        assert "bad content" in site.ctl(DRAINS[what][0], *(("drain", "list") if what == "edge" else ("override",)))
    assert site.ask(page).body == b"fixed"
    assert site.ask(other, US).headers["Cache-Status"] == "meridian; hit"


@pytest.mark.parametrize("what", ["region", "edge"])
def test_the_flag_survives_restarts(site, what):
    with site.drained(what, "--bad-content"):
        if what == "region":
            site.gtms[GTM].kill()
            site.gtms[GTM].start()
            assert "bad content" in site.override(GTM)
        site.restart()
        page = f"/memory/probed-{what}"
        site.near.answers[page], site.far.answers[page] = ok("near"), ok("far")
        assert site.ask(page, **probe_headers(site, page)).body == b"near"  # which caches it
        site.shows(page, b"far")


def test_an_edge_that_missed_the_whole_drain_purges_once(site):
    page = site.cached("disk")
    site.near.answers[page] = ok("fixed", Cache_Control="max-age=3600")
    assert site.edges[EU].stop() == 0
    site.order("drain", "region", "--bad-content")
    site.order("undrain", "region")
    n_purges = site.edges[EU].log().count("what=bad-content")
    site.edges[EU].start()
    until(lambda: site.edges[EU].log().count("what=bad-content") > n_purges, "it purges its cache", 60)
    site.shows(page, b"fixed")
    site.restart()
    with site.drained():
        site.shows(page, b"fixed")
    assert len(site.near.requests(page)) == 2


def test_a_down_override_and_a_drill_stop_the_hits_but_keep_the_cache(site):
    page = site.cached()
    site.override(GTM, "eu-west", "down")
    site.shows(page, b"far")
    site.order("undrain", "region")
    site.uses("eu-west")
    with Conductor(site) as drill:
        drill.inject(EU, "drain", bad_content=1)
        site.shows(page, b"far")
    site.shows(page, b"near")
    assert len(site.near.requests(page)) == 1


def test_the_flag_is_refused_where_it_would_do_nothing(site):
    assert "moves all clients" in site.ctl(GTM, "drain", "region", "eu-west", "--share", "50", "--bad-content", status=1)
    for words in (("drain", "origin", "app", site.near.address), ("drain", "list"), ("undrain", "edge")):
        site.ctl(EU, *words, "--bad-content", status=64)
    ask(site, EU, "POST", "/drain", 400, on="bad-content", pool="app", server=site.near.address)


def test_copies_from_a_shield_go_only_if_its_content_is_bad(site):
    add_shield(site)
    for edge in site.edges:
        site.reload(edge)
    until(lambda: shows_offload(site, "us-east", US), "the overview shows peer hits", 60, 0.2)
    copied, not_copied = site.cached("shield", US), site.cached("shield")
    with site.drained("region"):
        assert [site.ask(copied, US).body, site.ask(not_copied).body, site.ask(not_copied, US).body] == [b"near", b"near", b"far"]
        assert site.served_by("/shield/new") == "us-east"
        site.order("drain", "region", "--bad-content")
        site.shows(copied, b"far", US)
