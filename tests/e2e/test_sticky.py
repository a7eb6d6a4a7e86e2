# SPDX-License-Identifier: Apache-2.0
"""Sticky sessions keep their origin without `sticky.secret`."""
import re

import pytest

from clients import curl
from cluster import WWW, Cluster
from wait import until


@pytest.fixture
def cluster(tmp_path):
    it = Cluster(tmp_path)
    it.add_region("eu-west", 2, origins=3)
    for edge in it.edges.values():
        edge.config["pools"][0]["sticky"] = {"cookie": "origin"}
        del edge.config["pools"][0]["health_check"]
        edge.write_config()
    try:
        yield it
    finally:
        it.stop()


def get(cluster, edge, *options):
    return curl(f"http://{cluster.http(edge.name)}/", "-i", "-H", f"Host: {WWW}", *options).body


def new_sessions(cluster, edge) -> dict[str, str]:
    """The origin of each cookie."""
    pages = [get(cluster, edge) for _ in range(6)]
    return {re.search(r"origin=\w{16}", page)[0]: page.split()[-1] for page in pages}


def assert_kept(cluster, edge, sessions):
    for cookie, origin in sessions.items():
        page = get(cluster, edge, "-H", f"Cookie: {cookie}")
        assert page.split()[-1] == origin and "set-cookie" not in page.lower()


def assert_kept_by_new_processes(cluster, edge, sessions):
    old = edge.process
    edge.start()
    assert old.wait(60) == 0
    assert_kept(cluster, edge, sessions)
    assert edge.stop() == 0
    assert_kept(cluster, edge.start(), sessions)


def test_in_a_cluster_and_after_a_key_rotation(cluster):
    cluster.add_gtm("gtm-1")
    one, two = cluster.start().edges.values()
    for program in cluster.programs:
        until(lambda: cluster.sees_all(program.name), f"{program.name} sees all members")
    sessions = new_sessions(cluster, one)
    assert_kept(cluster, two, sessions)
    for words in ("install",), ("use", "2"), ("remove", "1"):
        until(lambda: cluster.ctl("gtm-1", "keyring", *words) is not None, f"keyring {words[0]} is accepted", pause_s=0.3)
    until(lambda: two.says("secrets=1 in_use=2"), "the first key is gone")
    assert_kept_by_new_processes(cluster, two, sessions)


@pytest.mark.parametrize("has_state", [True, False])
def test_on_a_standalone_edge(cluster, has_state):
    one, two = cluster.edges.values()
    for edge in one, two:
        del edge.config["cluster"]
        if has_state:
            edge.config["state_directory"] = str(edge.folder)
        edge.write_config()
    sessions = new_sessions(cluster, one.start())
    assert_kept_by_new_processes(cluster, one, sessions)
    if has_state:
        assert not sessions.keys() & new_sessions(cluster, two.start()).keys(), "the key is random"


def test_the_key_is_secret_without_a_machine_id(cluster):
    one, two = cluster.edges.values()
    for edge in one, two:
        del edge.config["cluster"]
        edge.prefix = ["unshare", "-rm", "sh", "-c", 'mount --bind /dev/null /etc/machine-id; exec "$@"', "-"]
        edge.write_config()
    sessions = new_sessions(cluster, one.start())
    assert not sessions.keys() & new_sessions(cluster, two.start()).keys()
    assert_kept_by_new_processes(cluster, one, sessions)
