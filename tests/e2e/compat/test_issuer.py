# SPDX-License-Identifier: Apache-2.0
"""Release 0.1.0 rejects a member with a certificate from an issuer key, and otherwise works on."""
from issuer import Issuer
from program import run_tool
from versions import CURRENT, ReleasedCluster
from wait import until


def test_released_members_ignore_a_member_of_an_issuer(tmp_path):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 2}, 2)
    old_gtm, new_gtm, old_edge, new_edge = cluster.programs
    run_tool("meridianctl", "cluster", "issuer", cluster.keys)
    Issuer(cluster.keys).certify(new_edge.folder / "identity", 3600)
    CURRENT.assign(new_gtm)
    CURRENT.assign(new_edge)
    others = {old_gtm.name, new_gtm.name, old_edge.name}

    def alive_at(member) -> set[str]:
        return {name for name, seen in cluster.members_seen_by(member).items() if seen["state"] == "alive"}

    try:
        cluster.start()
        until(lambda: new_edge.name in cluster.members_seen_by(new_gtm), "the current GTM accepts the member")
        until(lambda: new_edge.says("cluster.refused"), "the released members refuse it")
        until(lambda: cluster.metric(new_edge.name, "meridian_cluster_probes_indirect_total") >= 4,
              "it has probed the members that refuse it", 90)
        for member in (old_gtm, old_edge):
            until(lambda: alive_at(member) == others, f"{member.name} lists all other members")
        assert cluster.region_for("193.1.0.0/24", old_gtm.name) == "eu-west"
        for member in (old_gtm, old_edge, new_gtm):
            assert not [line for line in member.log().splitlines() if "to=dead" in line and new_edge.name not in line]
    finally:
        cluster.stop()
