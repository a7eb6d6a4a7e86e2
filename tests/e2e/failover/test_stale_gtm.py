# SPDX-License-Identifier: Apache-2.0
"""A GTM whose view is stale leaves steered names to a fresh one, and answers them whenever there is none."""
import contextlib
import http.client
import signal
import subprocess
import time

import dns.message
import dns.query
import dns.rcode
import pytest

from cluster import CLIENTS, PLACES, WWW, ZONE_NAME
from far_cluster import NEEDS_HOSTS, FarCluster
from name_server import NameServer
from ports import free_port
from stall import stalled
from wait import until

pytestmark = NEEDS_HOSTS
DEADLINE_S = 90
# Zones with name servers in another provider's zone, and with gtm-1 as the only one.
DELEGATED, LONE = "delegated.example", "lone.example"
UNBOUND = """\
server:
  directory: "{folder}"
  chroot: ""
  username: ""
  pidfile: ""
  interface: 127.0.0.1@{port}
  do-not-query-localhost: no
  use-syslog: no
  module-config: iterator
  cache-max-ttl: 0
stub-zone:
  name: {zone}
  stub-addr: {servers[0]}
  stub-addr: {servers[1]}
"""


class Site(FarCluster):
    def __init__(self, folder):
        super().__init__(folder, dict.fromkeys(PLACES, 1), gtms=2, subnets=[])
        self.resolver = NameServer()
        self.stack.callback(self.resolver.stop)
        for name, gtm in self.gtms.items():
            self.resolver.records[f"{name}.example.net", "A"] = [self.address[name]]
            gtm.config["dns"]["resolvers"] = [self.resolver.address]
            gtm.config["process"]["core_dumps"] = True  # allows ptrace
        self.add_zone(DELEGATED, "gtm-1", "gtm-2")

    def add_zone(self, zone: str, *servers: str) -> None:
        path = self.folder / zone
        path.write_text("$TTL 300\n@ SOA gtm-1.example.net. hostmaster 1 3600 600 86400 60\n"
                        + "".join(f"@ NS {server}.example.net.\n" for server in servers))
        for gtm in self.gtms.values():
            gtm.config["dns"]["zones"].append(
                {"name": zone, "file": str(path), "steer": [{"name": f"www.{zone}", "service": "web"}]})
            gtm.write_config()

    def rcode(self, gtm: str, name: str = WWW) -> str:
        response = dns.query.tcp(dns.message.make_query(name, "A"), self.address[gtm], 30, self.ports.dns)
        return dns.rcode.to_text(response.rcode())

    def expect(self, gtm: str, rcode: str, name: str = WWW, deadline_s: float = DEADLINE_S) -> None:
        until(lambda: self.rcode(gtm, name) == rcode, f"{gtm} answers {name} with {rcode}", deadline_s, 0.1)

    def healthz(self, gtm: str) -> int:
        with contextlib.closing(http.client.HTTPConnection(self.admin(gtm), timeout=30)) as admin:
            admin.request("GET", "/healthz")
            return admin.getresponse().status

    def lose_eu_west(self) -> None:
        """Its edge still accepts connections, so only gossip tells."""
        self.origins["eu-west-origin-1"].stop()
        until(lambda: self.region_for(CLIENTS["eu-west"], "gtm-2") == "us-east", "gtm-2 has failed over", DEADLINE_S)

    @contextlib.contextmanager
    def without_gossip(self, gtm: str):
        nft = [*self.gtms[gtm].prefix, "nft"]
        rules = "".join(f"th {side} {self.ports.gossip} drop; " for side in ("sport", "dport"))
        subprocess.run([*nft, f"table ip cut {{ chain input {{ type filter hook input priority 0; {rules}}}; "
                              f"chain output {{ type filter hook output priority 0; {rules}}}; }}"], check=True)
        yield
        subprocess.run([*nft, "delete table ip cut"], check=True)

    def unbound(self):
        """Starts a resolver without a cache, and returns a function that gives the region of its answer."""
        port, config = free_port(), self.folder / "unbound.conf"
        config.write_text(UNBOUND.format(folder=self.folder, port=port, zone=ZONE_NAME,
                                         servers=[self.dns(gtm).replace(":", "@") for gtm in self.gtms]))
        process = self.stack.enter_context(subprocess.Popen(["unbound", "-d", "-c", config], stderr=subprocess.DEVNULL))
        self.stack.callback(process.kill)

        def region() -> str:
            response = dns.query.tcp(dns.message.make_query(WWW, "A"), "127.0.0.1", 30, port)
            assert response.answer, response
            return self.region_of(response.answer[0][0].address)

        until(region, "unbound answers")
        return region

    def upgrade(self, gtm: str) -> None:
        old = self.gtms[gtm].process
        self.gtms[gtm].start()
        assert old.wait(60) == 0


@pytest.fixture
def site(tmp_path):
    it = Site(tmp_path)
    try:
        yield it.start().settle()
    finally:
        it.stop()


def test_a_gtm_that_is_cut_off_yields_while_the_other_is_fresh(site):
    stale, fresh = site.gtms.values()
    resolve = site.unbound()
    assert resolve() == "eu-west"
    with site.without_gossip("gtm-1"):
        site.lose_eu_west()
        site.expect("gtm-1", "SERVFAIL")
        until(lambda: {resolve() for _ in range(20)} == {"us-east"}, "the resolver gets only fresh answers")
        assert site.rcode("gtm-1", f"mail.{ZONE_NAME}") == "NOERROR"
        site.expect("gtm-1", "SERVFAIL", f"www.{DELEGATED}")
        until(lambda: site.healthz("gtm-1") == 503, "/healthz fails")
        until(lambda: "view of the cluster is stale" in site.ctl("gtm-1", "status"), "status says why")
        assert stale.says("warn steer.stale ")

        site.add_zone(LONE, "gtm-1")
        stale.signal(signal.SIGHUP)
        site.expect("gtm-1", "NOERROR", f"www.{LONE}")
        site.expect("gtm-1", "SERVFAIL")
        until(lambda: site.healthz("gtm-1") == 200, "it is needed for one zone")

        assert stale.stop() == 0
        stale.start()
        site.expect("gtm-1", "SERVFAIL")
        assert site.rcode("gtm-1", f"www.{LONE}") == "NOERROR"

        fresh.signal(signal.SIGSTOP)
        try:
            site.expect("gtm-1", "NOERROR", deadline_s=3)
            assert site.region_for(CLIENTS["eu-west"], "gtm-1") == "eu-west", "it has only the saved view"
        finally:
            fresh.signal(signal.SIGCONT)
        site.expect("gtm-1", "SERVFAIL")
    until(lambda: site.region_for(CLIENTS["eu-west"], "gtm-1") == "us-east", "it has caught up", DEADLINE_S)
    until(lambda: stale.says("steer.stale_ended"), "the end is logged")


def test_a_stale_gtm_keeps_the_zones_that_the_fresh_one_cannot_answer(site):
    fresh = site.gtms["gtm-2"]
    for zone in "missing.example", "absent.example":
        site.add_zone(zone, "gtm-1", "gtm-2")
    zones = fresh.config["dns"]["zones"]
    zones[-2:] = [{"name": "absent.example", "file": str(site.folder / "not-transferred"),
                   "primaries": [{"address": f"127.0.0.1:{free_port()}"}]}]
    fresh.write_config()
    for gtm in site.gtms.values():
        gtm.signal(signal.SIGHUP)
    site.expect("gtm-1", "NOERROR", "www.absent.example")
    site.expect("gtm-2", "SERVFAIL", "www.absent.example")
    assert site.rcode("gtm-2", "www.missing.example") == "REFUSED"
    with stalled(site.gtms["gtm-1"]):
        site.expect("gtm-1", "SERVFAIL", f"www.{DELEGATED}")
        assert [site.rcode("gtm-1", f"www.{zone}.example") for zone in ("missing", "absent")] == ["NOERROR"] * 2


def test_a_gtm_whose_control_thread_hangs_yields(site):
    with stalled(site.gtms["gtm-1"]):
        site.lose_eu_west()
        site.expect("gtm-1", "SERVFAIL")
        with stalled(site.gtms["gtm-2"]):
            site.expect("gtm-1", "NOERROR")
    until(lambda: site.region_for(CLIENTS["eu-west"], "gtm-1") == "us-east", "it has caught up", DEADLINE_S)


def test_gtms_that_are_all_cut_off_keep_answering(site):
    with site.without_gossip("gtm-1"), site.without_gossip("gtm-2"):
        for gtm in site.gtms:
            until(lambda: site.metric(gtm, "meridian_gtm_fail_static") == 1, f"{gtm} fails static", DEADLINE_S)
        both_stale_at, rcodes = time.monotonic() + 6, []
        until(lambda: time.monotonic() > both_stale_at, "both are stale")
        until(lambda: rcodes.extend(map(site.rcode, site.gtms)) or len(rcodes) >= 60, "2 s have passed", 60, 0.07)
        assert set(rcodes) == {"NOERROR"}
        assert [site.healthz(gtm) for gtm in site.gtms] == [200, 200]


def test_a_binary_upgrade_is_no_partition(site):
    before = len(site.gtms["gtm-1"].log())
    site.upgrade("gtm-1")
    site.settle()
    log = site.gtms["gtm-1"].log()[before:]
    assert "steer.fail_static" not in log and "steer.stale" not in log
