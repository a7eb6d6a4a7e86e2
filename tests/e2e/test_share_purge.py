# SPDX-License-Identifier: Apache-2.0
"""A fill from another edge undoes no purge or invalidation, and purges do not stop the sharing of other objects."""
import contextlib
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from cache_origin import ok
from clients import curl
from cluster import WWW
from managed_cluster import ManagedCluster
from ports import free_port
from share_site import PEER_REQUESTS, Sharing
from wait import until

ASKER, NEIGHBOUR, OWNER = "eu-west-1", "us-east-1", "us-east-2"


class Patient(Sharing):
    timing = {"probe_timeout_min": "5s", "probe_timeout_max": "5s"}  # an edge without gossip stays an owner


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Patient(tmp_path_factory.mktemp("purge"), {"eu-west": 1, "us-east": 2}, {"shield": "us-east"}, disk="64MiB")
    site.edges[ASKER].config["stores"] = [{"name": "main", "memory": "1MiB"}]
    for edge in site.edges.values():
        edge.config["purge"] = {"retention": "1s"}
    try:
        yield site.start().shares()
    finally:
        site.stop()


@contextlib.contextmanager
def no_gossip(site, edge=OWNER):
    """Checks that the edge supplied objects meanwhile, and received no purge."""
    rule = f"ip daddr {site.address[edge]} th dport {site.ports.gossip} drop;"
    site.ctl(ASKER, "purge", "--tag", "none", "--wait")
    subprocess.run(["nft", f"table ip lag {{ chain input {{ type filter hook input priority 0; {rule} }}; }}"], check=True)
    try:
        asked, sources = site.metric(edge, PEER_REQUESTS), purges(site, edge)
        yield
        assert site.metric(edge, PEER_REQUESTS) > asked and purges(site, edge) == sources
    finally:
        subprocess.run(["nft", "delete table ip lag"], check=True)
    caught_up(site)


def purges(site, edge):
    return {name: number for name, number in site.status(edge)["stores"][0]["sources"].items() if "member/" in name}


def caught_up(site):
    until(lambda: purges(site, ASKER) == purges(site, OWNER) == purges(site, NEIGHBOUR), "all have applied all purges", 60)


def outdated(site, owner=OWNER, asker=ASKER):
    return site.publish("new", site.owned_by(owner, asker, Surrogate_Key="news"), Surrogate_Key="news")


def is_cached(site, edge, path):
    return site.get(edge, path, Cache_Control="only-if-cached").status == 200


def evict(site, path):
    for _ in range(12):
        site.get(ASKER, site.serve(ok("x" * 100_000)))
    assert not is_cached(site, ASKER, path)


def restart(site, edge):
    site.edges[edge].stop()
    site.edges[edge].start()
    site.shares()


@pytest.mark.parametrize("words", ["URL", "--prefix URL", "--tag news", "--all", "--soft URL"])
def test_an_owner_that_has_not_purged_supplies_no_old_body(site, words):
    path = outdated(site)
    with no_gossip(site):
        site.ctl(ASKER, "purge", *words.replace("URL", f"//{WWW}{path}").split())
        assert site.get(ASKER, path).body == b"new"
        assert site.fetches(path) == 2


def test_a_second_choice_that_has_not_purged_supplies_no_old_body(site):
    restart(site, NEIGHBOUR)
    path = outdated(site, NEIGHBOUR, OWNER)
    with no_gossip(site):
        site.ctl(NEIGHBOUR, "purge", "--tag", "news")
        assert site.get(NEIGHBOUR, path).body == b"new"


def test_purges_that_the_owner_lacks_do_not_affect_other_objects(site):
    path = site.owned_by(OWNER, NEIGHBOUR)
    with no_gossip(site):
        for words in (["--tag", "other"], [f"//{WWW}/other"], ["--tag", "local", "--here"]):
            site.ctl(ASKER, "purge", *words)
        assert (site.get(ASKER, path).cache, site.fetches(path)) == ("peer", 1)


def test_a_fetch_that_the_owner_began_before_the_purge_is_not_used(site):
    path, purged = site.owned_by(OWNER, ASKER), threading.Event()
    site.ctl(ASKER, "purge", "--all", "--wait")

    def slowly(seen, peer):
        peer.sock.sendall(ok("old", Surrogate_Key="news")[:-1])
        purged.wait(30)
        peer.sock.sendall(b"d")

    site.serve(slowly, path)
    with ThreadPoolExecutor() as pool, no_gossip(site):
        first = pool.submit(site.get, ASKER, path)
        until(lambda: site.fetches(path) == 2, "the fetch has begun")
        site.publish("new", path)
        site.ctl(ASKER, "purge", "--tag", "news")
        second = site.get(ASKER, path)
        purged.set()
        assert (first.result().body, second.body, site.get(ASKER, path).body) == (b"old", b"new", b"new")


@pytest.mark.parametrize("words", ["POST", "--here --tag news", "--here --soft --all", "--tag news --source shop --number 1"])
def test_an_edges_own_invalidation_outlasts_its_replacement(site, words):
    path = outdated(site)
    if words == "POST":
        site.ask(path, ASKER, b"change")
    else:
        site.ctl(ASKER, "purge", *words.split())
    # This request goes directly to an origin, so the owner keeps the old body.
    assert site.get(ASKER, path, Cache_Control="no-cache").body == b"new"
    assert site.get(OWNER, path).body == b"old"
    evict(site, path)
    assert site.get(ASKER, path).body == b"new"


def test_a_local_purge_survives_a_restart_and_ignores_validators(site):
    path = site.publish("new", site.owned_by(OWNER, ASKER), ETag='"old"')
    site.ctl(NEIGHBOUR, "purge", "--here", f"//{WWW}{path}")
    restart(site, NEIGHBOUR)
    assert site.get(NEIGHBOUR, path).body == b"new"


def test_a_store_from_a_reload_knows_the_earlier_purges(site):
    path, kept, config = outdated(site), site.owned_by(NEIGHBOUR, ASKER), site.edges[ASKER].config
    with no_gossip(site):
        site.ctl(ASKER, "purge", "--tag", "news")
        config["stores"][0]["name"] = config["services"][0]["routes"][0]["cache"]["store"] = "added"
        site.reload(ASKER)
        assert site.get(ASKER, path).body == b"new"
    assert site.get(ASKER, kept).cache == "peer"


def test_an_edge_that_starts_after_purges_shares_older_objects(site):
    site.ctl(OWNER, "purge", "--all", "--wait")
    site.ctl(NEIGHBOUR, "purge", "--all", "--wait")
    path = site.owned_by(OWNER, ASKER)
    restart(site, ASKER)
    caught_up(site)
    assert (site.get(ASKER, path).cache, site.fetches(path)) == ("peer", 1)


def test_an_owner_that_was_frozen_supplies_no_old_body(site):
    path = outdated(site)
    with no_gossip(site):
        site.edges[OWNER].signal(signal.SIGSTOP)
        site.ctl(ASKER, "purge", "--tag", "news")
        site.edges[OWNER].signal(signal.SIGCONT)
        assert site.get(ASKER, path).body == b"new"


def test_an_owners_disk_undoes_no_purge_and_still_supplies_the_rest(site):
    local, everywhere, kept = outdated(site), outdated(site), site.owned_by(OWNER, NEIGHBOUR)
    site.ctl(OWNER, "purge", "--tag", "none", "--wait")
    site.edges[OWNER].stop()
    site.ctl(ASKER, "purge", "--here", f"//{WWW}{local}")
    site.ctl(ASKER, "purge", f"//{WWW}{everywhere}", "--wait")
    site.edges[OWNER].start()
    site.shares()
    assert site.get(OWNER, local).body == b"old"
    assert [site.get(ASKER, path).body for path in (local, everywhere, kept)] == [b"new", b"new", b"old"]
    assert site.fetches(kept) == 1


def test_a_response_that_a_cold_owner_cannot_store_keeps_its_tags(site):
    path = site.owned_by(OWNER, NEIGHBOUR, "old" * 1000, ETag='"old"', Surrogate_Key="news")
    site.ctl(OWNER, "purge", "--here", f"//{WWW}{path}")
    site.get(NEIGHBOUR, path, Cache_Control="no-cache")  # the second choice's object is newer than that purge
    cache = site.edges[OWNER].config["services"][0]["routes"][0]["cache"]
    cache["max_object"] = "1KiB"
    site.edges[OWNER].write_config()
    try:
        restart(site, OWNER)
        site.get(ASKER, path)
        site.publish("new", path)
        site.ctl(ASKER, "purge", "--tag", "news", "--wait")
        assert site.get(ASKER, path).body == b"new"
    finally:
        del cache["max_object"]
        site.reload(OWNER)


def test_a_304_at_an_owner_that_has_not_purged_keeps_no_old_body(site):
    path = site.publish("new", site.owned_by(OWNER, ASKER), ETag='"old"')
    site.ctl(OWNER, "purge", "--here", "--soft", f"//{WWW}{path}")
    with no_gossip(site):
        site.ctl(ASKER, "purge", f"//{WWW}{path}")
        site.get(ASKER, path)
    assert site.get(ASKER, path).body == b"new"


def test_an_undo_purges_the_copies_at_edges_whose_settings_did_not_change(tmp_path):
    cluster = ManagedCluster(tmp_path)

    def page():
        return curl(f"http://{cluster.http(ASKER)}/page", "-H", f"Host: {WWW}").body

    try:
        cluster.add_region("eu-west", 1)
        cluster.add_region("us-east", 1, origins=2)
        cluster.add_gtm("gtm-1")
        for name, origin in cluster.origins.items():
            origin.answers["/page"] = ok(name, Cache_Control="max-age=3600")
        edge, pool = cluster.files["edge.yaml"], cluster.files["regions/us-east/edge.yaml"]["pools"][0]
        wrong = pool["origins"].pop()
        edge["stores"] = [{"name": "main", "memory": "16MiB"}]
        edge["listeners"].append({"name": "rescue", "address": f"${{node.address}}:{free_port()}", "rescue": True})
        cluster.routes[-1]["cache"] = {"store": "main", "shield": "us-east"}
        cluster.files["rollout.yaml"] = {"wait": "0s"}
        cluster.deploy()
        pool["origins"] = [wrong]
        cluster.apply("--force")
        until(lambda: cluster.ctl(ASKER, "purge", "--all", "--wait") and page() == "us-east-origin-2", "it has a wrong copy")
        cluster.rollout("undo", "--wait")
        until(lambda: page() != "us-east-origin-2", "the copy is purged")
    finally:
        cluster.stop()
