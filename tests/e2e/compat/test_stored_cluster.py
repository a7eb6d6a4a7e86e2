# SPDX-License-Identifier: Apache-2.0
"""Current members open the files of a released cluster: identities, keyring, evictions, saved members, purge journal,
overrides, spillover state, latency, drill history and drill reports.

All released members stop before a current one starts, so nothing is learned from gossip."""
import json
import shutil

import pytest

from cluster import CLIENTS, WWW
from origin import plain
from versions import CTL, CURRENT, RELEASED, ReleasedCluster, admin_json, stop
from wait import until

MEASURED = "127.9.9.0/24"
ADMITTED = 'meridian_gtm_site_admitted_ratio{region="eu-west"}'


class Site(ReleasedCluster):
    def __init__(self, folder):
        super().__init__(folder, {"eu-west": 2, "us-east": 1, "ap-southeast": 1}, gtms=1)
        self.gtm, self.full, self.evicted, self.measuring, self.absent = self.programs
        self.load = folder / "load"
        self.load.write_text("0")
        self.full.config["node"]["capacity"]["metric"] = {"file": str(self.load), "limit": 100}
        self.gtm.config["steering"].update(spillover={"period": "1s", "hold": "1h"}, latency={"min_samples": 1})

    def evict_and_replace_the_secret(self) -> None:
        stop(self.evicted)
        RELEASED.ctl(self.gtm, "cluster", "evict", self.keys, self.evicted.name)
        RELEASED.ctl(self.gtm, "keyring", "install")
        until(lambda: RELEASED.ctl(self.gtm, "keyring", "use", 2), "all members have the new secret")
        until(lambda: RELEASED.ctl(self.gtm, "keyring", "remove", 1), "all members use the new secret")
        for member in (self.full, self.measuring, self.absent):
            until(lambda: self.secrets(member) == self.secrets(self.gtm), f"{member.name} has only the new secret")

    def steer(self) -> None:
        until(lambda: self.get(self.measuring, "/", MEASURED.replace("0/24", "1")) and self.latency(),
              "the GTM has a latency measurement", 60, 0.2)
        self.load.write_text("500")
        until(lambda: self.metric(self.gtm.name, ADMITTED) < 1, "eu-west spills over", 60)
        self.load.write_text("0")
        until(lambda: self.metric(self.gtm.name, 'meridian_gtm_site_load_ratio{region="eu-west"}') < 0.5,
              "only the hold time keeps the spillover", 60)
        RELEASED.ctl(self.gtm, "override", "ap-southeast", "down", "--for", "1h", "--reason", "routers")
        RELEASED.ctl(self.gtm, "drill", "incident", "open", "--reason", "outage")

    def purge_while_an_edge_is_stopped(self) -> None:
        RELEASED.ctl(self.full, "purge", "--tag", "earlier", "--wait")
        for name in ("kept", "purged"):
            self.origins["ap-southeast-origin-1"].answers[f"/cached/{name}"] = plain(name, Cache_Control="max-age=3600", ETag='"1"')
            self.get(self.absent, f"/cached/{name}")
        self.wait_for_disk(self.absent, 2)
        stop(self.absent)
        RELEASED.ctl(self.full, "purge", f"//{WWW}/cached/purged")

    def secrets(self, member) -> list[tuple]:
        return [(secret["id"], secret["mark"], secret["in_use"]) for secret in admin_json(member, "/keyring")["secrets"]]

    def latency(self) -> list[dict]:
        steps = admin_json(self.gtm, f"/explain?name={WWW}&client={MEASURED}")["steps"]
        return [step for step in steps if step["step"] == "latency"]

    def gtm_state(self) -> dict:
        return {"secrets": self.secrets(self.gtm), "members": self.members_seen_by(self.gtm), "latency": self.latency(),
                "admitted": self.metric(self.gtm.name, ADMITTED), "drills": admin_json(self.gtm, "/drill"),
                "overrides": admin_json(self.gtm, "/override")["overrides"],
                "regions": {region: self.region_for(CLIENTS[region]) for region in ("us-east", "ap-southeast")}}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("cluster"))
    try:
        site.start().settle()
        site.report = site.run_drill(RELEASED)
        site.evict_and_replace_the_secret()
        site.steer()
        site.before = site.gtm_state()
        stop(site.gtm)
        site.purge_while_an_edge_is_stopped()
        stop(site.full, site.measuring)

        CURRENT.start(site.gtm)
        site.after = site.gtm_state()
        for edge in (site.full, site.absent):
            CURRENT.start(edge)
        yield site
    finally:
        site.stop()


def test_members_keep_their_identities(cluster):
    for member in (cluster.gtm, cluster.full, cluster.absent):
        def restarted() -> bool:
            now, before = cluster.members_seen_by(cluster.gtm)[member.name], cluster.before["members"][member.name]
            return now["state"] == "alive" and now["id"] == before["id"] and now["incarnation"] > before["incarnation"]
        until(restarted, f"{member.name} is the same member, with a higher incarnation")


def test_the_replaced_secret_stays_in_use(cluster):
    assert [number for number, _, _ in cluster.before["secrets"]] == [2]
    assert cluster.after["secrets"] == cluster.secrets(cluster.full) == cluster.before["secrets"]


def test_a_gtm_steers_to_its_saved_members(cluster):
    assert cluster.after["members"].keys() == cluster.before["members"].keys()
    assert cluster.after["regions"]["us-east"] == "us-east"


def test_an_override_stays_in_force(cluster):
    override, = cluster.after["overrides"]
    assert (override["region"], override["kind"], override["reason"]) == ("ap-southeast", "down", "routers")
    assert cluster.after["regions"]["ap-southeast"] != "ap-southeast"


def test_spillover_stays_in_force(cluster):
    assert cluster.after["admitted"] <= cluster.before["admitted"] < 1


def test_measured_latency_is_known(cluster):
    assert any(MEASURED in step["text"] and "us-east" in step["text"] for step in cluster.after["latency"])


def test_past_drills_and_the_incident_flag_are_known(cluster):
    before, after = cluster.before["drills"], cluster.after["drills"]
    assert before["incident"]["open"] and before["incident"].items() <= after["incident"].items()
    assert before["history"][0].items() <= after["history"][0].items()
    assert after["history"][0]["id"] == cluster.report["id"]


def test_a_drill_report_is_shown(cluster):
    command = ["drill", "report", "brownout", "--out", cluster.folder / "reports"]
    report = json.loads(CURRENT.run(CTL, *command, "--json").stdout)
    assert cluster.report.items() <= report.items()
    assert cluster.report["page"] in CURRENT.run(CTL, *command).stdout
    assert cluster.report["hypothesis"] in CURRENT.run(CTL, *command, "--html").stdout


def test_the_journal_delivers_a_purge_that_an_edge_missed(cluster):
    """The other response is kept, but revalidated: all edges were stopped, and an evicted one may have purged it."""
    cluster.wait_for_disk(cluster.absent)
    until(lambda: cluster.absent.says("/cached/purged"), "the purge arrives")
    assert not cluster.absent.says("cache.doubted"), "the journal has a gap"
    for path, validator in ("/cached/purged", None), ("/cached/kept", '"1"'):
        cluster.get(cluster.absent, path)
        requests = cluster.origins["ap-southeast-origin-1"].requests(path)
        assert [seen.header("If-None-Match") for seen in requests] == [None, validator]


def test_the_cluster_key_admits_and_evicts_and_an_eviction_stays_in_force(cluster):
    rejections = 'meridian_cluster_rejected_total{reason="evicted"}'
    cluster.evicted.config["cluster"]["keyring"] = str(cluster.folder / "copied.keys")
    (cluster.folder / "copied.keys").write_bytes((cluster.gtm.folder / "identity/cluster.keys").read_bytes())
    (cluster.folder / "copied.keys").chmod(0o600)
    CURRENT.start(cluster.evicted)
    until(lambda: cluster.metric(cluster.gtm.name, rejections) > 0, "the evicted member is rejected")
    assert cluster.evicted.name not in cluster.members_seen_by(cluster.gtm)
    stop(cluster.evicted)

    shutil.rmtree(cluster.evicted.folder / "identity")
    cluster.admit(cluster.evicted.name, "eu-west", "edge", CURRENT)
    CURRENT.start(cluster.evicted)
    until(lambda: cluster.evicted.name in cluster.members_seen_by(cluster.gtm), "it joins with a new identity")
    assert f"{cluster.evicted.name} is evicted" in CURRENT.run(
        CTL, "cluster", "evict", cluster.keys, cluster.evicted.name, "--admin", "unix:" + cluster.gtm.config["admin"]["socket"]).stdout
    until(lambda: cluster.evicted.name not in cluster.members_seen_by(cluster.gtm), "the longer list is accepted")
