# SPDX-License-Identifier: Apache-2.0
"""A rescue port that cannot work is reported before a request needs it."""
import json

from managed_cluster import ManagedCluster
from ports import free_port
from rescue_site import EU, US, Rescuing
from wait import until


def problems(site) -> list[dict]:
    return [problem for problem in json.loads(site.ctl("gtm-1", "status", "--json"))["problems"]
            if problem["kind"] == "rescue"]


def test_status_names_a_closed_rescue_port(tmp_path):
    site, closed = Rescuing(tmp_path, {"eu-west": 1, "us-east": 1}), free_port()
    site.edges[US].config["listeners"][-1]["advertise"] = f"{site.address[US]}:{closed}"
    try:
        site.start().knows(EU, "us-east").knows(US, "eu-west")
        problem, = until(lambda: problems(site), "the port is reported", 120, 1)
        assert problem["severity"] == "warning"
        assert f"Rescue port {closed} is unreachable in region us-east" in problem["text"]
        for name in "tls_handshake_failures_total", "connections_refused_total":
            assert site.metric(EU, f"meridian_edge_{name}") == 0
        site.edges[US].kill()
        until(lambda: not problems(site), "a dead edge's port is not reported", 90, 1)
    finally:
        site.stop()


def test_a_rollout_and_status_warn_of_a_rescue_listener_on_the_gossip_port(tmp_path):
    site = ManagedCluster(tmp_path)
    try:
        site.add_region("eu-west", 1)
        site.add_gtm("gtm-1")
        site.files["edge.yaml"]["listeners"].append({
            "name": "rescue", "address": f"${{node.address}}:{free_port()}", "rescue": True,
            "advertise": site.edges[EU].config["cluster"]["listen"]})
        site.deploy().set_version("2")
        assert "is the gossip port, so rescue cannot work" in site.apply()
        until(lambda: any("gossip port" in problem["text"] for problem in problems(site)), "status warns", 60, 1)
    finally:
        site.stop()
