# SPDX-License-Identifier: Apache-2.0
"""An edge that was stopped during `purge --wait` does not serve the purged response from its disk."""
import contextlib
import os
import signal
import subprocess

import pytest

from cache_origin import validated
from cluster import WWW
from operator_keys import OperatorKey
from origin import plain
from program import run_tool
from share_site import Sharing
from test_clocks import set_clock
from wait import until

AWAY, NEIGHBOUR, ISSUER, GTM = "eu-west-1", "eu-west-2", "us-east-1", "gtm-1"


class Site(Sharing):
    def __init__(self, folder):
        super().__init__(folder, {"eu-west": 2, "us-east": 1}, cache={}, disk="64MiB")
        self.away = self.edges[AWAY]
        self.gtms[GTM].config["admin"]["cluster_listen"] = self.address[GTM]
        for edge in self.edges.values():
            edge.config["timeouts"]["drain_notice"] = "0s"

    def outdated(self):
        """A path for which AWAY has "old" on its disk, and the origin "new"."""
        path, puts = self.publish("old"), self.metric(AWAY, "meridian_cache_disk_puts_total")
        assert self.get(AWAY, path).body == b"old"
        until(lambda: self.metric(AWAY, "meridian_cache_disk_puts_total") > puts, "it is on the disk")
        return self.publish("new", path)

    def purge_without(self, *edges):
        path = self.outdated()
        for edge in edges:
            self.edges[edge].stop()
        self.ctl(ISSUER, "purge", f"//{WWW}{path}", "--wait")
        return path

    def is_hit(self, path):
        return self.get(AWAY, path, Cache_Control="only-if-cached").status == 200

    def await_join(self):
        """Returns once AWAY has exchanged purge messages with all running edges."""
        until(lambda: self.ctl(AWAY, "purge", "--tag", "none", "--wait"), "it has joined", 60)

    def cut_off(self, *members):
        return self.filtered("".join(f"ip {end}addr {self.address[name]} th dport {self.ports.gossip} drop; "
                                     for name in members for end in "ds"))

    @contextlib.contextmanager
    def filtered(self, rules):
        subprocess.run(["nft", f"table ip cut {{ chain input {{ type filter hook input priority 0; {rules}}}; }}"], check=True)
        try:
            yield
        finally:
            subprocess.run(["nft", "delete table ip cut"], check=True)


@pytest.fixture
def site(tmp_path):
    site = Site(tmp_path)
    try:
        site.start()
        site.await_join()
        yield site
    finally:
        site.stop()


def test_a_region_that_restarts_cut_off_revalidates_until_it_has_caught_up(site):
    kept, second = site.outdated(), site.outdated()
    purged = site.purge_without(AWAY, NEIGHBOUR)
    site.ctl(ISSUER, "purge", f"//{WWW}{second}", "--wait")
    site.serve(plain("down", "503 Service Unavailable"), kept)
    with site.cut_off(ISSUER):
        site.edges[NEIGHBOUR].start()
        site.away.start()
        site.ctl(NEIGHBOUR, "purge", "--tag", "from-neighbour")
        until(lambda: "from-neighbour" in site.away.log(), "the restarted edges are in contact")
        assert site.get(AWAY, purged).body == b"new"
        assert site.get(AWAY, kept).status == 503
        fresh, old = site.outdated(), site.away.process
        site.away.start()  # a binary upgrade
        assert old.wait(60) == 0
        until(lambda: site.is_hit(fresh), "the new process serves what the old one has fetched")
        assert site.get(AWAY, second).body == b"new"
    until(lambda: site.is_hit(kept), "the rest of the disk is usable again", 60)


def test_neither_a_weak_validator_nor_a_clock_step_keeps_a_purged_response(site):
    def publish(body: str) -> list[str]:
        return [site.serve(validated(body, Cache_Control="max-age=3600", **validator), f"/page/{n}") for n, validator in enumerate(
            [{"Last_Modified": "Mon, 01 Jan 2024 00:00:00 GMT"}, {"ETag": 'W/"1"'}, {"ETag": f'"{body}"'}])]

    site.away.stop()
    set_clock(site.away, "+5m")
    site.away.prefix.append(f"ASAN_OPTIONS={os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0")
    site.away.start()
    site.await_join()
    until(lambda: site.metric(AWAY, "meridian_cache_disk_on") == 1, "the disk is open")
    paths, unchanged = publish("old"), site.publish("same")
    for path in *paths, unchanged:
        site.get(AWAY, path)
    until(lambda: site.metric(AWAY, "meridian_cache_disk_records") >= 4, "they are on the disk")
    site.away.stop()
    publish("new")
    site.ctl(ISSUER, "purge", "--prefix", f"//{WWW}/page/", "--wait")
    site.away.prefix = []
    with site.cut_off(AWAY):
        site.away.start()
        until(lambda: site.metric(AWAY, "meridian_cache_disk_on") == 1, "the disk is open")
        assert [site.get(AWAY, path).body for path in paths] == [b"new"] * 3
        assert site.get(AWAY, unchanged).cache == "revalidated"


@pytest.mark.parametrize("fate", ["evicted", "evicted, no witness", "stopped, no witness"])
def test_a_purge_holds_when_its_issuer_is_gone(site, fate):
    purged = site.purge_without(AWAY, *([NEIGHBOUR] if "no witness" in fate else []))
    site.edges[ISSUER].stop()
    if "evicted" in fate:
        site.ctl(GTM, "cluster", "evict", site.keys, ISSUER, status=1)  # an edge is down
    if "no witness" in fate:
        site.edges[NEIGHBOUR].start()
    site.away.start()
    site.await_join()
    assert site.get(AWAY, purged).body == b"new"


def test_the_disk_survives_a_restart_of_all_edges(site):
    kept, purged = site.outdated(), site.purge_without(AWAY, NEIGHBOUR)
    site.edges[ISSUER].stop()
    for edge in site.edges.values():
        edge.start()
    until(lambda: site.is_hit(kept), "the disk is usable")
    assert site.get(AWAY, purged).body == b"new"


def test_a_gtm_passes_over_an_edge_that_does_not_answer(site):
    path, key = site.outdated(), OperatorKey(site.keys, "ci", scopes="purge:web")
    first = min((member["id"], member["name"]) for member in site.status(GTM)["view"]["members"]
                if member["name"] in site.edges)[1]

    def purge(*options, status):
        return run_tool("meridianctl", "purge", f"//{WWW}{path}", *options, "--admin", f"cluster://{site.address[GTM]}",
                        "--operator-key", key.path, status=status, deadline_s=60)

    site.edges[first].signal(signal.SIGSTOP)
    try:
        assert f"confirmed 2/3; not confirmed: {first}" in purge("--wait", status=1)
    finally:
        site.edges[first].signal(signal.SIGCONT)
    for edge in site.edges.values():
        edge.stop()
    assert "nothing was purged" in purge(status=69)


def test_a_purge_of_one_edge_is_not_forwarded_after_failed_connections(site):
    key = OperatorKey(site.keys, "ci", scopes="purge:web")
    with site.filtered("tcp dport 7948 tcp flags syn numgen inc mod 1000 < 2 reject with tcp reset; "):  # the first two
        assert "no answer" in run_tool("meridianctl", "purge", f"//{WWW}/", "--here", "--admin", f"cluster://{site.address[GTM]}",
                                       "--operator-key", key.path, status=69)
