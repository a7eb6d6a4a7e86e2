# SPDX-License-Identifier: Apache-2.0
"""What members of one role share: what one has sealed another opens, and what is the region's is given out once."""
import re
import subprocess
import threading

import pytest

from clients import curl, dig
from cluster import WWW, ZONE_NAME
from origin import plain
from program import run_tool
from wait import until

ONE, OTHER = "eu-west-1", "eu-west-2"
REQUEST = f"GET / HTTP/1.1\r\nHost: {WWW}\r\nConnection: close\r\n\r\n".encode()


@pytest.fixture
def region(empty_cluster):
    """One region of two edges, and two GTMs."""
    empty_cluster.add_region("eu-west", 2)
    for number in (1, 2):
        empty_cluster.add_gtm(f"gtm-{number}")
    return empty_cluster


def start(cluster) -> None:
    cluster.start()
    for member in cluster.programs:
        until(lambda: cluster.sees_all(member.name), f"{member.name} sees all")
        until(lambda: member.says("cluster.secrets"), f"{member.name} has the secrets")


def s_client(cluster, edge: str, *options: object) -> str:
    words = ["openssl", "s_client", "-connect", cluster.https(edge), "-CAfile", cluster.authority.ca, "-servername",
             WWW, "-ign_eof", *options]
    done = subprocess.run([*map(str, words)], input=REQUEST, capture_output=True, timeout=30)
    return (done.stdout + done.stderr).decode(errors="replace")


@pytest.mark.parametrize("version", ["-tls1_3", "-tls1_2"])
def test_a_session_is_resumed_at_another_edge(region, tmp_path, version):
    start(region)

    def resumed(where: str) -> bool:
        s_client(region, ONE, version, "-sess_out", tmp_path / "session")
        return "Reused, " in s_client(region, where, version, "-sess_in", tmp_path / "session")
    until(lambda: resumed(OTHER), "the other edge opens the ticket")
    region.edges[ONE].kill()
    region.edges[ONE].start()
    until(lambda: resumed(OTHER), "who begins anew has the keys of the others")


def test_a_session_ends_when_one_who_has_its_key_is_evicted(region, tmp_path):
    start(region)

    def resumed() -> bool:
        return "Reused, " in s_client(region, ONE, "-sess_in", tmp_path / "session")

    def begins_and_goes_on() -> bool:
        s_client(region, ONE, "-sess_out", tmp_path / "session")
        return resumed()
    until(begins_and_goes_on, "it is sealed with the shared key")
    run_tool("meridianctl", "cluster", "evict", region.keys, OTHER, "--admin",
             f"unix:{region.folder / ONE}/admin.sock")
    until(lambda: region.edges[ONE].says("cluster.secrets version=2"), "the keys are others")
    until(lambda: not resumed(), "what the evicted one could have made opens no more")


def test_gtms_know_each_others_cookies(region):
    start(region)

    def cookie(gtm: str) -> str:
        said = dig(region.dns(gtm), ZONE_NAME, "SOA", "+cookie=0102030405060708", "-b", "127.0.0.1").text
        found = re.search(r"COOKIE: (\w+) \(good\)", said)
        assert found, said
        return found[1]
    # Both make the same of one address in the same second (RFC 9018 4).
    until(lambda: cookie("gtm-1") == cookie("gtm-2"), "they make the same cookie")


def test_a_limit_of_the_region_is_divided_among_its_edges(region):
    arrived, held = threading.Event(), threading.Event()

    def slow(seen, peer) -> None:
        arrived.set()
        held.wait(60)
        peer.sock.sendall(plain("slow"))
    for origin in region.origins.values():
        origin.answers["/slow"] = slow
    for edge in region.edges.values():
        edge.config["guards"] = [{"name": "all", "limits": [
            {"name": "in-hand", "key": "everybody", "concurrent": 2, "scope": "region"}]}]
        edge.config["services"][0]["guards"] = ["all"]
        edge.write_config()
    start(region)

    def ask(path: str) -> int:
        return curl(f"http://{region.http(ONE)}{path}", "-H", f"Host: {WWW}").status
    waiting = threading.Thread(target=ask, args=["/slow"])
    waiting.start()
    try:
        assert arrived.wait(30), "or it might be the one that is refused"
        until(lambda: ask("/") == 429, "the other edge has a part of the two")
        region.edges[OTHER].kill()
        until(lambda: ask("/") == 200, "who is left has all of it")
    finally:
        held.set()
        waiting.join()
