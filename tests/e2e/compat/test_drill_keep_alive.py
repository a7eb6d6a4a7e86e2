# SPDX-License-Identifier: Apache-2.0
"""Older edges never close a connection when DNS moves its client, so a drill must not expect that."""
import yaml

from cluster import CLIENTS, WWW
from conductor import raised_priority
from versions import CURRENT, ReleasedCluster
from wait import until


def test_a_drain_with_an_older_edge_passes_without_keep_alive_clients(tmp_path):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1, "us-east": 1}, gtms=1)
    gtm, file, reports = cluster.gtms["gtm-1"], tmp_path / "drill.yaml", ("--out", tmp_path / "reports")
    CURRENT.assign(gtm).config["dns"]["zones"][0]["steer"][0]["ttl"] = "1s"
    CURRENT.assign(cluster.edges["eu-west-1"])  # the clients would leave, but not return
    observer = {"subnet": CLIENTS["eu-west"], "clients": 2}
    file.write_text(yaml.safe_dump({
        "name": "drain", "owner": "ana", "hypothesis": "Clients move.", "baseline": "2s", "duration": "4s",
        "target": {"region": "eu-west"}, "fault": {"kind": "drain"}, "limits": {"capacity": 100, "regions_up": 1},
        "abort": {"p99_floor": "1m", "observer_timeout": "1m"},
        "clients": {"url": f"http://{WWW}:{cluster.ports.http}/", "resolvers": [cluster.dns("gtm-1")], "timeout": "10s"},
        "observers": [observer | {"name": "local"}, observer | {"name": "remote", "member": "gtm-1"}]}))
    note = "No keep-alive clients: us-east-1 runs a release before 0.4.0"
    try:
        with raised_priority():
            cluster.start()
            until(lambda: cluster.region_for(CLIENTS["eu-west"]) == "eu-west" and note in CURRENT.ctl(gtm, "drill", "plan", file),
                  "the pre-checks pass", 60, 0.3)
            assert note in CURRENT.ctl(gtm, "drill", "run", file, *reports)
        report = CURRENT.json(gtm, "drill", "report", *reports)
        assert [observer["keep_alive_clients"] for observer in report["observers"]] == [0, 0]
        assert note in CURRENT.ctl(gtm, "drill", "report", "--html", *reports)
    finally:
        cluster.stop()
