# SPDX-License-Identifier: Apache-2.0
"""An edge that has passed client probes keeps its address when it is rolled back to a release, with or without them."""
from versions import CURRENT, RELEASED, ReleasedCluster, since
from wait import until


def test_a_rollback_loses_no_address_and_sends_no_request(tmp_path):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1, "us-east": 1}, gtms=2)
    edge = cluster.edges["eu-west-1"]

    def run_probes(n_targets, n_probes):
        until(lambda: cluster.metric("gtm-1", "meridian_probe_address_targets") == n_targets,
              f"the GTM has {n_targets} targets", 90, pause_s=0.3)
        goal = cluster.metric("gtm-1", "meridian_probe_address_checks_total") + n_probes
        until(lambda: cluster.metric("gtm-1", "meridian_probe_address_checks_total") >= goal,
              "the probes have run", 120, pause_s=0.5)
        cluster.settle()  # also at gtm-2, which runs the release

    try:
        for member in cluster.gtms["gtm-1"], *cluster.edges.values():
            CURRENT.assign(member)
        del edge.config["stores"], edge.config["services"][0]["routes"][1], edge.config["state_directory"]
        cluster.start()
        run_probes(10, 20)
        assert edge.stop() == 0
        RELEASED.start(edge)
        run_probes(10 if since("0.3.0") else 7, 70)  # longer than a removal takes
        assert since("0.3.0") or cluster.metric(edge.name, "meridian_edge_requests_total") == 0
    finally:
        cluster.stop()
