# SPDX-License-Identifier: Apache-2.0
"""A rollout refuses `primary` while an edge runs a release before 0.4.0."""
from managed_cluster import ManagedCluster
from ports import free_port
from versions import CURRENT, RELEASED, only_if, since


@only_if(since("0.2.0"))
def test_the_refusal_names_the_released_edge(tmp_path):
    cluster = ManagedCluster(tmp_path)
    try:
        cluster.add_region("eu-west", 2)
        RELEASED.assign(cluster.add_gtm("gtm-1"))
        old, shared = RELEASED.assign(cluster.edges["eu-west-2"]), cluster.files["edge.yaml"]
        shared["listeners"].append({"name": "rescue", "address": f"${{node.address}}:{free_port()}", "rescue": True})
        cluster.deploy()
        shared["services"][0]["primary"] = {"pool": "app", "path": "/primary"}
        cluster.set_version("2")
        said = cluster.apply("--force", status=78)
        assert 'unknown key "primary"' in said and f"upgrade these members first [{old.name}]" in said
        assert cluster.versions() == {"1"}

        CURRENT.start(old)
        cluster.await_members(cluster.managed)
        cluster.apply("--stage-wait", "0s")
    finally:
        cluster.stop()
