# SPDX-License-Identifier: Apache-2.0
"""A machine was cloned, with its identity."""
import shutil

from cluster import Cluster
from wait import until


def test_two_with_one_identity_raise_an_alarm(tmp_path):
    cluster = Cluster(tmp_path)
    cluster.add_region("eu-west", 2)
    cluster.add_gtm("gtm-1")
    try:
        cluster.start().settle()
        twin = cluster.add_edge("twin", "eu-west", f"127.{cluster.octet}.1.9", list(cluster.origins.values()))
        shutil.copytree(tmp_path / "eu-west-1/identity", tmp_path / "copy", ignore=shutil.ignore_patterns("remembered*"))
        twin.config["cluster"]["identity"] = str(tmp_path / "copy")
        twin.config["node"]["name"] = "eu-west-1"
        twin.write_config()
        twin.start()
        until(lambda: any(program.says("reason=twin") for program in cluster.programs), "somebody says so", 60)
    finally:
        cluster.stop()
