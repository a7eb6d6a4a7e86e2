# SPDX-License-Identifier: Apache-2.0
"""A GTM that is cut off fails static: with links that really lose every packet."""
import pytest

from cluster import CLIENTS, PLACES
from far_cluster import NEEDS_HOSTS, FarCluster
from wait import until

pytestmark = NEEDS_HOSTS
IRISH = "193.1.128.0/24"  # and nearer to Virginia, as it turns out


class DefaultTiming(FarCluster):
    timing = {}


@pytest.fixture
def cluster(tmp_path):
    cluster = DefaultTiming(tmp_path, dict.fromkeys(PLACES, 1), gtms=2, subnets=[IRISH])
    try:
        for gtm in cluster.gtms.values():
            gtm.config["steering"] |= {"latency": {"hold": "0s", "exploration_share": 0}, "spillover": {"period": "1s"}}
            gtm.write_config()
        yield cluster.start().settle()
    finally:
        cluster.stop()


def answers(cluster, gtm: str) -> list[str]:
    return [cluster.region_for(subnet, gtm) for subnet in [*CLIENTS.values(), IRISH]]


def dead(cluster, gtm: str) -> set[str]:
    return {member["name"] for member in cluster.status(gtm)["view"]["members"] if member["state"] == "dead"}


def test_a_gtm_that_is_cut_off_from_all_keeps_its_answers_also_over_a_restart(cluster):
    gtm = cluster.gtms["gtm-1"]
    cluster.set_rtts(IRISH, {"eu-west": 400, "us-east": 60})
    for edge in ("eu-west-1", "us-east-1"):
        cluster.visit(IRISH, cluster.address[edge], 16)
    cluster.origins["ap-southeast-origin-1"].stop()
    known = ["eu-west", "us-east", "eu-west", "us-east"]
    until(lambda: answers(cluster, "gtm-1") == known, "it knows what is down, and what was measured", 60)
    assert gtm.stop() == 0  # so that it is on the disk without our waiting
    gtm.start()
    until(lambda: not any(member.get("remembered") for member in cluster.status("gtm-1")["view"]["members"])
          and cluster.sees_all("gtm-1"), "it hears all again", 60)

    cluster.cut(["gtm-1"])
    given = []
    until(lambda: given.append(answers(cluster, "gtm-1")) or len(dead(cluster, "gtm-1")) == 4, "it has buried all", 180, 0.3)
    assert all(each == known for each in [*given, answers(cluster, "gtm-1")])
    assert cluster.metric("gtm-1", "meridian_gtm_fail_static") == 1

    assert gtm.stop() == 0
    gtm.start()
    until(lambda: answers(cluster, "gtm-1") == known, "it answers from its disk", 10)

    cluster.origins["ap-southeast-origin-1"].start()
    cluster.heal()
    until(lambda: answers(cluster, "gtm-1") == [*PLACES, "us-east"], "it learns what it has missed", 120)
    until(lambda: cluster.metric("gtm-1", "meridian_gtm_fail_static") == 0, "the alarm ends", 60)


def test_a_gtm_that_is_cut_off_answers_with_no_evicted_edge(cluster):
    cluster.ctl("gtm-1", "cluster", "evict", cluster.keys, "eu-west-1")
    cluster.cut(["gtm-1"])
    until(lambda: len(dead(cluster, "gtm-1")) == 3, "it has lost the other members", 180, 0.3)
    assert cluster.metric("gtm-1", "meridian_gtm_fail_static") == 1
    assert set(answers(cluster, "gtm-1")) == {"us-east", "ap-southeast"}
    assert "Not confirmed" in cluster.ctl("gtm-1", "cluster", "evict", cluster.keys, "us-east-1", status=1)
    until(lambda: set(answers(cluster, "gtm-1")) == {"ap-southeast"}, "an eviction applies to the last known state")


def test_a_gtm_that_is_cut_off_answers_with_no_forgotten_edge(cluster):
    cluster.cut(["eu-west-1"])
    until(lambda: dead(cluster, "gtm-1") == {"eu-west-1"}, "the edge is dead", 180, 0.3)
    cluster.ctl("gtm-1", "forget", "eu-west-1")
    cluster.cut(["gtm-1"])
    until(lambda: len(dead(cluster, "gtm-1") - {"eu-west-1"}) == 3, "it has lost the other members", 180, 0.3)
    assert cluster.metric("gtm-1", "meridian_gtm_fail_static") == 1
    assert set(answers(cluster, "gtm-1")) == {"us-east", "ap-southeast"}


def test_of_a_split_world_the_smaller_part_holds_and_the_greater_steers(cluster):
    few, many = ["gtm-1", "eu-west-1"], ["gtm-2", "us-east-1", "ap-southeast-1"]
    cluster.cut(few, many)
    until(lambda: (dead(cluster, "gtm-1"), dead(cluster, "gtm-2")) == (set(many), set(few)), "each side buries the other", 180, 0.3)
    until(lambda: answers(cluster, "gtm-1") == [*PLACES, "eu-west"], "the world is not sent to one region")
    until(lambda: answers(cluster, "gtm-2") == ["us-east", "us-east", "ap-southeast", "us-east"], "the silent region is left")
    assert cluster.gtms["gtm-1"].says("steer.fail_static")
    cluster.heal()
    cluster.settle(120)
