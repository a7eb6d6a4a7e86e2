# SPDX-License-Identifier: Apache-2.0
"""What an operator tells one GTM, all do: until it ends, and over restarts."""
import json

import pytest

from clients import curl
from cluster import CLIENTS, WWW
from program import run_tool
from wait import until

SUBNETS = [f"193.1.{number}.0/24" for number in range(24)]


@pytest.fixture
def cluster(empty_cluster):
    return empty_cluster.three_regions(edges=1).start().settle()


def test_half_a_drain_reaches_all_gtms_outlasts_them_and_is_cleared(cluster):
    def moved(gtm):
        return [subnet for subnet in SUBNETS if cluster.region_for(subnet, gtm) != "eu-west"]
    assert "new routers" in cluster.override("gtm-1", "eu-west", "drain", "--share", 50, "--ramp", "0s", "--reason", "new routers")
    half = moved("gtm-1")
    assert 6 <= len(half) <= 18
    until(lambda: moved("gtm-2") == half, "the other GTM moves the same")
    admin = ("--admin", cluster.admin("gtm-2"))
    assert "admits 50.0% of its own clients" in run_tool("meridianctl", "explain", WWW, "--client", half[0], *admin)
    assert "Region eu-west is partly drained: it keeps 50%" in run_tool("meridianctl", "status", *admin)

    for gtm in cluster.gtms.values():
        gtm.kill()
    cluster.gtms["gtm-2"].start()
    until(lambda: moved("gtm-2") == half, "it was on the disk", 90)
    assert "no override" in cluster.override("gtm-2", "eu-west", "clear", "--ramp", "0s")
    cluster.gtms["gtm-1"].start()
    until(lambda: moved("gtm-1") == moved("gtm-2") == [], "who was away does not bring it back", 60)


def test_up_and_down_go_before_health_and_end_in_time(cluster):
    subnet = CLIENTS["eu-west"]
    cluster.origins["eu-west-origin-1"].stop()
    until(lambda: cluster.region_for(subnet) == "us-east", "it is down")
    cluster.override("gtm-1", "eu-west", "up", "--service", "web")
    assert cluster.region_for(subnet) == "eu-west"
    cluster.override("gtm-1", "eu-west", "down", "--for", "2s", "--ramp", "0s")
    until(lambda: cluster.gtms["gtm-1"].says("taken out by an operator override"), "the log says why")
    until(lambda: cluster.region_for(subnet) == "eu-west", "that has ended")

    for words, says in [(["eu-wset", "down"], "did you mean 'eu-west'"), (["eu-west", "sideways"], "expected up, down"),
                        (["eu-west", "down", "--service", "wbe"], "did you mean 'web'"), (["eu-west", "down", "--share", 5], "share:"),
                        (["eu-west", "drain", "--for", "0s"], "for:")]:
        assert says in cluster.override("gtm-1", *words, status=1)
    assert curl(f"http://{cluster.admin('gtm-1')}/override?region=eu-west&kind=down", "-X", "POST").status == 403
    assert [each["kind"] for each in json.loads(cluster.override("gtm-1", "--json"))["overrides"]] == ["up"]
