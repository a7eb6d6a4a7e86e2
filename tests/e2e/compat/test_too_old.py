# SPDX-License-Identifier: Apache-2.0
"""A member of release 0.3.0 passes the handshake, and is refused by the version that it reports."""
import pytest

from cluster import CLIENTS
from versions import CURRENT, RELEASE, ReleasedCluster, admin_json, stop
from wait import until

UPGRADE_PATH = "upgrade through 0.4.0"


@pytest.fixture
def cluster(tmp_path):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1, "us-east": 1}, gtms=1)
    yield cluster
    cluster.stop()


def test_it_is_refused_until_it_is_upgraded(cluster):
    gtm, old, edge = cluster.programs
    CURRENT.assign(gtm)
    CURRENT.assign(edge)
    cluster.start()
    for member in gtm, edge:
        until(lambda: any("cluster.member_too_old" in line and old.name in line and UPGRADE_PATH in line
                          for line in member.log().splitlines()), f"{member.name} logs the upgrade path")
        until(lambda: any(old.name in problem["text"] and UPGRADE_PATH in problem["text"]
                          for problem in CURRENT.json(member, "status")["problems"]), f"{member.name} reports it")
    until(lambda: cluster.region_for(CLIENTS["eu-west"]) == "us-east", "the refused edge gets no clients")
    assert UPGRADE_PATH in CURRENT.ctl(gtm, "drain", "edge", old.name, status=69)
    assert not admin_json(old, "/drain")["draining"]
    assert "stop or upgrade it" in CURRENT.ctl(gtm, "forget", old.name, status=1)

    stop(old)
    CURRENT.start(old)
    cluster.settle()
    assert UPGRADE_PATH not in CURRENT.ctl(gtm, "status")


def test_a_cluster_that_stops_for_the_upgrade_refuses_no_member(cluster):
    """The member cache still has the old versions."""
    gtm, *edges = cluster.start().settle().programs
    until((gtm.folder / "identity/remembered").exists, "the GTM has saved its members")
    stop(gtm, *edges)

    CURRENT.start(gtm)
    assert cluster.members_seen_by(gtm)[edges[0].name]["version"] == RELEASE
    assert cluster.region_for(CLIENTS["eu-west"]) == "eu-west"
    assert "mixed releases" not in CURRENT.ctl(gtm, "status")
    for edge in edges:
        CURRENT.start(edge)
    until(lambda: not any(seen.get("remembered") for seen in cluster.members_seen_by(gtm).values()), "gossip confirms all")
    cluster.settle()
    assert not any(member.says("cluster.member_too_old") for member in cluster.programs)
