# SPDX-License-Identifier: Apache-2.0
"""A cache that does not fit in memory gets a warning from `--check`, a rollout's plan and `status`."""
import json
import os
import subprocess

import pytest
import yaml

from managed_cluster import ManagedCluster
from program import BIN
from wait import until

HOST_MIB = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE") >> 20
IN_CGROUP = 'mount -t tmpfs tmpfs /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir memory && ' \
            'echo "$0" | tee memory.max >memory/memory.limit_in_bytes && exec "$@" 2>&1'


@pytest.mark.parametrize("limit, sizes, buffers, figures", [
    (512 << 20, ["256MiB"], None, None),
    (2 << 30, ["1700MiB"], None, None),
    (2 << 30, ["2GiB"], None, (2048, 2048)),
    (2 << 30, ["1GiB", "1GiB", "1GiB"], None, (3072, 2048)),
    (2 << 30, ["384MiB"], "256MiB", None),
    (2 << 30, ["1500MiB"], "256MiB", (2012, 2048)),
    ("max", [f"{2 * HOST_MIB}MiB"], None, (2 * HOST_MIB, HOST_MIB))])
def test_check_compares_with_the_lower_limit(tmp_path, limit, sizes, buffers, figures):
    config = {"workers": 2, "listeners": ["127.0.0.1:8080"],
              "stores": [{"name": f"s{i}", "memory": size} for i, size in enumerate(sizes)],
              "services": [{"routes": [{"path": f"/{i}", "proxy": ":9001", "cache": {"store": f"s{i}"}} for i in range(len(sizes))]}]}
    (tmp_path / "edge.yaml").write_text(yaml.safe_dump(config | ({"limits": {"buffers": buffers}} if buffers else {})))
    said = subprocess.run(["unshare", "--mount", "sh", "-c", IN_CGROUP, str(limit), BIN / "meridian-edge", "--check",
                           tmp_path / "edge.yaml"], stdout=subprocess.PIPE, text=True, check=True, timeout=60).stdout
    if figures:
        assert "may take %d MiB, but the host or the cgroup has only %d MiB of memory" % figures in said
    else:
        assert "warning" not in said


def test_the_plan_and_status_warn_until_the_undo(tmp_path):
    cluster, warning = ManagedCluster(tmp_path), f"may take {4 * HOST_MIB} MiB"

    def problems() -> list[str]:
        return [problem["text"] for problem in json.loads(cluster.ctl("gtm-1", "status", "--json"))["problems"]
                if problem["kind"] == "memory"]

    try:
        cluster.add_region("eu-west", 1)
        cluster.add_gtm("gtm-1")
        store = {"name": "main", "memory": "64MiB"}
        cluster.files["edge.yaml"]["stores"] = [store]
        cluster.routes[-1]["cache"] = {"store": "main"}
        cluster.deploy()
        assert not problems()
        store["memory"] = f"{4 * HOST_MIB}MiB"
        assert warning in cluster.rollout("plan", cluster.write_directory())
        assert warning in cluster.apply("--stage-wait", "0s", "--force")
        until(lambda: any(warning in text for text in problems()), "status warns")
        cluster.rollout("undo", "--wait")
        until(lambda: not problems(), "the warning clears")
    finally:
        cluster.stop()
