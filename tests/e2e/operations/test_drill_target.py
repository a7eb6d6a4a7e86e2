# SPDX-License-Identifier: Apache-2.0
"""The region that `drill plan` picks when the drill file names none."""
import json

from cluster import Cluster
from conductor import allow_drills
from program import ROOT, run_tool
from wait import until


def test_a_region_above_the_capacity_limit_is_not_picked(tmp_path):
    cluster = Cluster(tmp_path)
    try:
        cluster.add_region("eu-west", 2)
        cluster.add_region("us-east", 1)
        cluster.add_region("ap-southeast", 1)
        gtm = cluster.add_gtm("gtm-1")
        for member in cluster.programs:
            member.config["drills"] = {"allow": True, "supervised": True}
            member.write_config()
        cluster.start()

        def plan(*options: str, status: int = 0) -> str:
            return run_tool("meridianctl", "drill", "plan", ROOT / "deploy/drills/region-kill.yaml", *options,
                            "--admin", "unix:" + gtm.config["admin"]["socket"], status=status)

        def has_all_edges() -> bool:
            return "capacity affected: 50%" in plan("--target", "eu-west", status=2) and bool(plan("--target", "us-east"))

        until(has_all_edges, "only eu-west exceeds the limit", 60, 0.5)
        assert [member["name"] for member in json.loads(plan("--json"))["members"]] == ["us-east-1"]
    finally:
        cluster.stop()


def test_the_last_region_of_a_geofence_is_not_picked(tmp_path):
    cluster = Cluster(tmp_path).three_regions(edges=1, gtms=1)
    try:
        cluster.gtms["gtm-1"].config["dns"]["zones"][0]["steer"][0]["overrides"] = [
            {"countries": ["IE"], "regions": ["eu-west"], "strict": True}]
        allow_drills(cluster).start().settle()
        plan = until(lambda: cluster.ctl("gtm-1", "drill", "plan", ROOT / "deploy/drills/region-kill.yaml"), "it can start", 20, 0.5)
        assert "Target members: us-east-1" in plan
    finally:
        cluster.stop()
