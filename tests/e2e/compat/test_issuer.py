# SPDX-License-Identifier: Apache-2.0
"""Certificates from an issuer key. Release 0.1.0 rejects such a member, and otherwise works on. Later releases renew
each other's certificates."""
from issuer import NOT_AFTER, Issuer
from program import run_tool
from versions import CURRENT, ReleasedCluster, each_direction, only_if, since
from wait import until


@only_if(not since("0.2.0"))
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


@only_if(since("0.2.0"))
@each_direction
def test_a_gtm_renews_the_other_edge_with_a_released_issuer_key(tmp_path, one, other):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1}, 1)
    gtm, edge = cluster.programs
    issuer = Issuer(cluster.keys)
    issuer.install(gtm.folder / "identity")
    expiry = issuer.certify(edge.folder / "identity", 3600, age_s=3440)[NOT_AFTER]
    try:
        one.start(gtm)
        other.start(edge)
        until(lambda: cluster.metric(edge.name, "meridian_cluster_certificate_expiry_timestamp_seconds") > expiry,
              "the edge uses a renewed certificate", 90, 0.2)
        cluster.settle()
    finally:
        cluster.stop()
