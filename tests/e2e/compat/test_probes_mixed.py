# SPDX-License-Identifier: Apache-2.0
"""The HTTP probes of a current GTM, sent by released edges."""
from cluster import CLIENTS
from origin import plain
from versions import CURRENT, ReleasedCluster
from wait import until

HOME, OTHER = "eu-west", "us-east"


def test_released_vantage_points_apply_the_current_default_statuses(tmp_path):
    cluster = ReleasedCluster(tmp_path, {HOME: 1, OTHER: 2}, gtms=1)
    try:
        gtm = cluster.gtms["gtm-1"]
        gtm.config["dns"]["zones"][0]["steer"][0]["probe"] = {
            "scheme": "http", "port": cluster.ports.http, "path": "/probe", "timeout": "30s"}
        CURRENT.assign(gtm)
        cluster.start().settle()

        def n_voters() -> int:
            return {site["region"]: site["eyes"] for site in cluster.status("gtm-1")["steering"][0]["regions"]}[HOME]

        until(lambda: n_voters() == 3, "the edges vote too")
        cluster.origins[f"{HOME}-origin-1"].answers["/probe"] = plain("", "404 Not Found")
        until(lambda: cluster.region_for(CLIENTS[HOME]) == OTHER, "the clients move")
    finally:
        cluster.stop()
