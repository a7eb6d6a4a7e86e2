# SPDX-License-Identifier: Apache-2.0
"""Older edges never close a connection when DNS moves its client, and older observers never keep one."""
import yaml

from cluster import CLIENTS, WWW
from conductor import raised_priority
from versions import CURRENT, ReleasedCluster
from wait import until


def test_a_drain_of_older_edges_fails_and_says_why(tmp_path):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1, "us-east": 1}, gtms=1)
    gtm, file, reports = cluster.gtms["gtm-1"], tmp_path / "drill.yaml", ("--out", tmp_path / "reports")
    gtm.config["dns"]["zones"][0]["steer"][0]["ttl"] = "1s"
    observer = {"subnet": CLIENTS["eu-west"], "clients": 2}
    file.write_text(yaml.safe_dump({
        "name": "drain", "owner": "ana", "hypothesis": "Clients move.", "baseline": "2s", "duration": "1s",
        "target": {"region": "eu-west"}, "fault": {"kind": "drain"}, "limits": {"capacity": 100, "regions_up": 1},
        "abort": {"p99_floor": "1m", "blind": "1m"},
        "clients": {"url": f"http://{WWW}:{cluster.ports.http}/", "resolvers": [cluster.dns("gtm-1")], "timeout": "10s"},
        "observers": [observer | {"name": "local"}, observer | {"name": "older", "member": "gtm-1"}]}))
    try:
        with raised_priority():
            cluster.start()
            until(lambda: cluster.region_for(CLIENTS["eu-west"]) == "eu-west" and CURRENT.ctl(gtm, "drill", "plan", file),
                  "the pre-checks pass", 60, 0.3)
            CURRENT.ctl(gtm, "drill", "run", file, *reports, status=2)
        report = CURRENT.json(gtm, "drill", "report", *reports)
        assert "keep-alive clients leave the target: 1 of 1" in report["reason"] and "release 0.3.0" in report["reason"]
        assert [observer["keep_alive_clients"] for observer in report["observers"]] == [1, 0]
        assert "observer older: no keep-alive clients" in CURRENT.ctl(gtm, "drill", "report", *reports)
    finally:
        cluster.stop()
