# SPDX-License-Identifier: Apache-2.0
"""Edges and services that DNS can never answer with are reported by --check, in the log and by `status`."""
import json

from cluster import CLIENTS, ZONE_NAME
from program import run_tool
from wait import until

WARNINGS = [
    "Edge eu-west-1 in region eu-west has no `node.addresses`",
    "Edge eu-west-2 publishes 192.0.2.7, which `regions[].addresses` of eu-west does not allow",
    'Edge ap-southeast-1 is in region "ap-southeast", which is missing from the GTM\'s `regions`',
    'No edge reports the service "wbe"',
]


def test_mistakes_are_named_and_corrected_by_a_reload(empty_cluster):
    cluster = empty_cluster
    for region, edges in {"eu-west": 2, "us-east": 1, "ap-southeast": 1}.items():
        cluster.add_region(region, edges)
    gtm = cluster.add_gtm("gtm-1")
    del cluster.edges["eu-west-1"].config["node"]["addresses"]
    cluster.edges["eu-west-2"].config["node"]["addresses"] = ["192.0.2.7"]
    del gtm.config["regions"][2]
    gtm.config["dns"]["zones"][0]["steer"].append({"name": f"api.{ZONE_NAME}", "service": "wbe"})
    for program in cluster.programs:
        program.write_config()
    cluster.start()

    def eu_west() -> dict:
        return cluster.status("gtm-1")["steering"][0]["regions"][0]

    def has_all(text: str) -> bool:
        return all(warning in text for warning in WARNINGS)

    assert "warning: edge eu-west-1 has no `node.addresses`" in run_tool(
        "meridian-edge", "--check", cluster.edges["eu-west-1"].path)
    assert "warning: no listener serves 192.0.2.7" in run_tool("meridian-edge", "--check", cluster.edges["eu-west-2"].path)
    until(lambda: has_all(gtm.log().replace('\\"', '"')), "the GTM logs every mistake", 60)
    for member in ("gtm-1", "us-east-1"):
        until(lambda: has_all(cluster.ctl(member, "status")), f"status at {member} shows them", 60, 0.3)
    assert has_all("\n".join(json.loads(cluster.ctl("gtm-1", "status", "--json"))["warnings"]))
    assert has_all(cluster.ctl("gtm-1", "config", "check"))
    until(lambda: has_all(run_tool("meridian-gtm", "--check", gtm.path)), "--check finds them in the saved state", 60, 1)
    until(lambda: cluster.region_for(CLIENTS["eu-west"]) == "us-east", "clients avoid eu-west", 60)
    assert (eu_west()["up"], eu_west()["working_edges"]) == (False, 0)

    gtm.config["regions"][0]["addresses"].append("192.0.2.0/24")
    gtm.write_config()
    cluster.ctl("gtm-1", "config", "apply")
    until(lambda: eu_west()["working_edges"] == 1, "the edge with the allowed address counts", 60)
    assert "192.0.2.7" not in "\n".join(cluster.status("gtm-1")["warnings"])
