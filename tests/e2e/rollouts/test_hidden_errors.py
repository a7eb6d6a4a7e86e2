# SPDX-License-Identifier: Apache-2.0
"""A change that breaks a region's origins is undone, although repeats hide the errors from clients."""
from managed_cluster import ManagedCluster
from origin import Origin, plain
from ports import free_port
from wait import until
from watch_site import EDGE, ROLLED_BACK, shoppers


def test_a_change_whose_errors_no_client_gets_is_rolled_back(tmp_path):
    cluster = ManagedCluster(tmp_path)
    try:
        cluster.add_region("eu-west", 1)
        cluster.add_region("us-east", 1)
        cluster.add_gtm("gtm-1")
        cluster.files["edge.yaml"]["listeners"].append(
            {"name": "rescue", "address": f"${{node.address}}:{free_port()}", "rescue": True})
        broken = cluster.origins["broken"] = Origin("broken")
        broken.answers["/cart"] = plain("broken\n", "500 Internal Server Error")
        cluster.deploy()
        until(lambda: cluster.status(EDGE)["rescue"]["services"][0]["targets"], "the edge has a rescue target", 60)
        with shoppers(cluster) as traffic:
            cluster.files["regions/eu-west/edge.yaml"]["pools"][0]["origins"] = [{"address": broken.address}]
            text = cluster.apply("--stage-wait", "8s", "--canary", EDGE, status=ROLLED_BACK)
            assert "sampled origin requests" in text or "only by rescue" in text, text
        assert broken.requests("/cart") and set(traffic.results["cart"]) == {200}
    finally:
        cluster.stop()
