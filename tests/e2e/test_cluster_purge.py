# SPDX-License-Identifier: Apache-2.0
"""A purge at one edge is one at all, also at those that are away, and whoever asks learns who has done it."""
import json
import signal

import pytest

from clients import curl
from cluster import WWW
from origin import plain
from program import now_s, run_tool
from wait import until

EDGES = ["eu-west-1", "us-east-1", "ap-southeast-1"]
HERE, AWAY = "eu-west-1", "us-east-1"


class Site:
    """Three regions with an edge each, whose origins answer with a version that lasts for ever."""

    def __init__(self, cluster, **purge: str):
        self.cluster = cluster.three_regions(edges=1, gtms=1)
        self.version = 1
        for origin in cluster.origins.values():
            origin.answers["/page"] = lambda seen, peer: peer.sock.sendall(plain(
                f"version {self.version}", Cache_Control="max-age=100000, stale-while-revalidate=100000"))
        for edge in cluster.edges.values():
            edge.config["stores"] = [{"name": "main", "memory": "16MiB",
                                      "disk": {"path": str(edge.folder / "cache"), "size": "64MiB"}}]
            edge.config["services"][0]["routes"][0]["cache"] = {"store": "main"}
            if purge:
                edge.config["purge"] = purge
            edge.write_config()

    def start(self) -> "Site":
        self.cluster.start()
        for edge in EDGES:
            until(lambda: self.cluster.sees_all(edge), f"{edge} sees all")
        return self

    def page(self, edge: str) -> int:
        answer = curl(f"http://{self.cluster.http(edge)}/page", "-H", f"Host: {WWW}")
        assert answer.status == 200, answer
        return int(answer.body.removeprefix("version "))

    def store_and_change(self) -> None:
        """Every edge has the page, and its origins have another."""
        for edge in EDGES:
            assert self.page(edge) == self.page(edge) == self.version
        self.version += 1

    def confirmed(self, number: int) -> list[bool]:
        answer = json.loads(curl(f"http://{self.cluster.admin(HERE)}/purge?number={number}").body)
        return [row["confirmed"] for row in answer["edges"]]

    def purge(self, *what: str, edge: str = HERE, status: int = 0) -> str:
        return run_tool("meridianctl", "purge", *what, "--admin", f"unix:{self.cluster.folder}/{edge}/admin.sock",
                        status=status)


@pytest.fixture
def site(empty_cluster):
    return Site(empty_cluster).start()


def test_all_edges_forget_the_page_and_confirm_it(site):
    site.store_and_change()
    assert [site.page(edge) for edge in EDGES] == [1, 1, 1]
    assert "confirmed 3/3" in site.purge(f"//{WWW}/page", "--wait")
    assert [site.page(edge) for edge in EDGES] == [2, 2, 2]
    site.store_and_change()
    site.purge(f"//{WWW}/page", "--here")
    assert [site.page(edge) for edge in EDGES] == [3, 2, 2]


@pytest.mark.parametrize("join, is_all", [("others", False), ("itself", True), ("nobody", True)])
def test_an_edge_that_has_met_nobody_is_not_all_edges(empty_cluster, join, is_all):
    site = Site(empty_cluster)
    edge = empty_cluster.edges[HERE]
    if join != "others":
        edge.config["cluster"]["join"] = [edge.config["cluster"]["listen"]] if join == "itself" else []
        edge.write_config()
    edge.start()
    until(lambda: site.confirmed(0) == ([True] if is_all else [True, False]), "it says so")


def test_who_is_stopped_is_named_and_purges_when_he_goes_on(site):
    site.store_and_change()
    away = site.cluster.edges[AWAY]
    away.signal(signal.SIGSTOP)
    said = site.purge(f"//{WWW}/page", "--wait", status=1)
    assert "confirmed 2/3; not confirmed: us-east-1 (us-east, " in said
    assert [site.page(edge) for edge in EDGES if edge != AWAY] == [2, 2]
    away.signal(signal.SIGCONT)
    until(lambda: site.page(AWAY) == 2, "what was missed is made up for")
    assert "confirmed 3/3" in site.purge("--tag", "any", "--wait")


@pytest.mark.parametrize("how", ["stop", "kill"])
def test_who_was_not_there_purges_what_it_finds_on_its_disk(site, how):
    site.purge("--tag", "any", "--wait")
    site.store_and_change()
    away = site.cluster.edges[AWAY]
    until(lambda: stored_on_disk(site, AWAY), "the page is on the disk")
    getattr(away, how)()
    site.purge(f"//{WWW}/page")
    away.start()
    until(lambda: site.page(AWAY) == 2, "what was missed is made up for")
    assert not away.says("cache.doubted"), "nothing else was asked about"


def stored_on_disk(site, edge: str) -> bool:
    return site.cluster.metric(edge, "meridian_cache_disk_puts_total") > 0


def test_who_was_away_for_too_long_asks_about_all_that_it_has(empty_cluster):
    site = Site(empty_cluster, retention="1s").start()
    site.purge("--tag", "any", "--wait")
    site.store_and_change()
    away = site.cluster.edges[AWAY]
    until(lambda: stored_on_disk(site, AWAY), "the page is on the disk")
    away.kill()
    site.purge(f"//{WWW}/page")
    purged_at = now_s()
    until(lambda: now_s() > purged_at + 1.5, "it is older than a second")
    site.purge("--tag", "any")
    away.start()
    until(lambda: away.says("cache.doubted"), "it says that it cannot know")
    assert "why=behind" in away.log()
    site.cluster.status(AWAY)  # the control thread logs first, and answers this after it has marked the cache stale
    assert site.page(AWAY) == 2


def test_a_url_too_long_for_a_key_does_not_hold_up_the_purges_behind_it(site):
    site.store_and_change()
    url = f"//{WWW}/".ljust(4094, "x")
    done = curl(f"http://localhost/purge?url={url}", "-X", "POST", "--unix-socket",
                f"{site.cluster.folder}/{HERE}/admin.sock")
    assert done.status == 200, done
    until(lambda: [site.page(edge) for edge in EDGES] == [2, 2, 2], "it stands for all")
    assert "why=too_long" in site.cluster.edges[HERE].log()
    site.store_and_change()
    assert "confirmed 3/3" in site.purge(f"//{WWW}/page", "--wait")
    assert [site.page(edge) for edge in EDGES] == [3, 3, 3]


def test_a_purge_outlives_the_edge_that_was_asked(site):
    site.store_and_change()
    away, here = site.cluster.edges[AWAY], site.cluster.edges[HERE]
    away.signal(signal.SIGSTOP)
    site.purge(f"//{WWW}/page")
    here.kill()
    away.signal(signal.SIGCONT)
    until(lambda: site.page(AWAY) == 2, "another edge passes it on")


def test_a_purge_outlives_an_edge_that_has_left_for_good(site):
    site.store_and_change()
    away, here = site.cluster.edges[AWAY], site.cluster.edges[HERE]
    until(lambda: stored_on_disk(site, AWAY), "the page is on the disk")
    away.stop()
    site.purge(f"//{WWW}/page")
    here.stop()
    (away.folder / "identity/remembered").unlink()  # there it is still alive
    away.start()
    until(lambda: site.page(AWAY) == 2, "another edge passes it on")


def test_a_strict_edge_that_hears_nobody_serves_nothing_without_asking(empty_cluster):
    site = Site(empty_cluster, strict="2s").start()
    site.store_and_change()
    for edge in EDGES[1:]:
        site.cluster.edges[edge].signal(signal.SIGSTOP)
    until(lambda: site.page(HERE) == 2, "its origin is asked")
    assert "why=isolated" in site.cluster.edges[HERE].log()
    for edge in EDGES[1:]:
        site.cluster.edges[edge].signal(signal.SIGCONT)


def test_what_cannot_be_meant_is_refused_before_anybody_hears_of_it(site):
    assert "no service is configured" in site.purge("//elsewhere.example/", status=1)
    until(lambda: len(site.confirmed(1)) == 3, "it has joined")
    assert site.confirmed(1) == [False] * 3
    forged = curl(f"http://localhost/purge?all=1&source=member/{'0' * 16}&number=9", "-X", "POST", "--unix-socket",
                  f"{site.cluster.folder}/{HERE}/admin.sock")
    assert forged.status == 400 and "must not be a member" in forged.body
