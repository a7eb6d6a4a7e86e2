# SPDX-License-Identifier: Apache-2.0
"""What a GTM has taken out of DNS stays out until it passes a probe, whatever happens to the GTM."""
import itertools
import signal
import threading

import dns.message
import dns.query
import pytest

from cluster import Cluster
from name_server import NameServer
from origin import Origin, plain
from wait import until

HOST, PRIMARY, STANDBY = "lb.example.net", "127.1.0.1", "127.2.0.1"


class Site(Cluster):
    def __init__(self, folder, has_cluster: bool):
        super().__init__(folder)
        self.resolver = NameServer()
        self.resolver.records[HOST, "A"] = [PRIMARY]
        self.new_ips = (f"127.1.1.{number}" for number in itertools.count(1))
        self.origins = {ip: Origin(ip, ip, 80) for ip in (PRIMARY, STANDBY)}
        self.gtm = self.add_gtm("gtm-1")
        config = self.gtm.config
        if not has_cluster:
            del config["cluster"]
            config["state_directory"] = str(self.gtm.folder)
        config["steering"] = {"health": {"failback_delay": "0s", "slow_start": "0s", "flap_half_life": "0s"}}
        config["regions"] = [{"name": "a", "static_addresses": [PRIMARY]}, {"name": "b", "static_addresses": [STANDBY]}]
        config["dns"]["resolvers"] = [self.resolver.address]
        config.pop("fallback", None)
        self.zone = config["dns"]["zones"][0]

    def steer(self, names: dict, **unqueried) -> None:
        self.names = list(names)
        self.zone["steer"] = [{"name": f"{name}.{self.zone['name']}", "policy": "failover", **steer}
                              for name, steer in {**unqueried, **names}.items()]
        self.gtm.write_config()

    def answer(self, name: str) -> list[str]:
        host, port = self.dns("gtm-1").split(":")
        response = dns.query.udp(dns.message.make_query(f"{name}.{self.zone['name']}", "A"), host, 30, int(port))
        return [record.to_text() for rrset in response.answer for record in rrset]

    def at_primary(self) -> set[str]:
        return {name for name in self.names if self.answer(name) != [STANDBY]}

    def stays_failed_over(self, condition, what: str) -> None:
        seen = set()
        until(lambda: [condition(), seen.update(self.at_primary())][0], what)
        assert not seen

    def move_host(self) -> None:
        self.resolver.records[HOST, "A"] = [next(self.new_ips)]

    def knows_host(self) -> bool:
        return any(target["a"]["addresses"] == self.resolver.records[HOST, "A"] for target in self.status("gtm-1")["targets"])


@pytest.fixture(params=["standalone", "clustered"])
def site(request, tmp_path):
    site = Site(tmp_path, request.param == "clustered")
    yield site
    site.stop()
    site.resolver.stop()


HTTP = {"scheme": "http", "interval": "300ms", "timeout": "30s"}
TCP = {**HTTP, "scheme": "tcp", "port": 80}


def pair(primary, **more) -> dict:
    return {"endpoints": {"a": [primary], "b": [STANDBY]}, **more}


def test_endpoints_stay_down_until_they_pass(site):
    gtm = site.gtm
    names = {
        "http": pair(HOST, probe=HTTP), "tcp": pair(HOST, probe=TCP), "default": pair(HOST),
        "address": pair(PRIMARY, probe=HTTP), "own": pair({"address": HOST, "probe": {**HTTP, "path": "/own"}}),
        "target": pair({"address": "127.3.0.1", "probe": {**TCP, "target": HOST}}),
        "partial": {"endpoints": {"a": [HOST, STANDBY]}, "answers": 8, "probe": HTTP},
        "nested": pair(f"pool.{site.zone['name']}"), "static": {"service": "web", "probe": HTTP},
    }
    pool = {"endpoints": {"a": [HOST]}, "probe": HTTP}
    site.steer(names, pool=pool)
    gtm.start()
    until(lambda: len(site.origins[PRIMARY].requests("/own")) > 10, "the default probe has had time to pass")
    assert site.at_primary() == set(names)
    site.origins.pop(PRIMARY).stop()
    until(lambda: not site.at_primary(), "all names fail over")

    gtm.kill()
    site.move_host()
    gtm.start()
    site.stays_failed_over(site.knows_host, "the address changes during a crash")

    site.move_host()
    site.stays_failed_over(site.knows_host, "the address changes before a restart")
    assert gtm.stop() == 0
    gtm.start()
    assert not site.at_primary()

    gtm.kill()
    site.resolver.silent = True
    next(gtm.folder.rglob("targets.json")).unlink()
    gtm.start()
    assert not site.at_primary()
    site.resolver.silent = False
    site.stays_failed_over(site.knows_host, "a start without the host name's address")

    old = gtm.process
    site.move_host()
    gtm.start()
    site.stays_failed_over(lambda: old.poll() == 0 and site.knows_host(), "a binary upgrade")

    site.steer(dict(reversed(names.items())), pool=pool, added=pair(HOST, probe=TCP))
    gtm.signal(signal.SIGHUP)
    site.stays_failed_over(lambda: site.metric("gtm-1", "meridian_config_reloads_total"), "a reload")

    assert gtm.stop() == 0
    site.steer({**names, "own": pair({"address": HOST, "probe": False}), "address": pair("127.1.2.1", probe=HTTP)}, pool=pool)
    site.origins["other"] = Origin("other", "127.1.2.1", 80)
    gtm.start()
    until(lambda: site.at_primary() == {"own", "address"}, "a removed probe and a replaced endpoint end the failover")

    site.move_host()
    site.origins.update({ip: Origin(ip, ip, 80) for ip in (PRIMARY, *site.resolver.records[HOST, "A"])})
    until(lambda: site.at_primary() == set(names), "all names fail back")


@pytest.mark.parametrize("site", ["standalone"], indirect=True)
def test_a_standby_without_a_result_does_not_bring_the_primary_back(site):
    primary, released = site.origins[PRIMARY], threading.Event()
    primary.answers["/"] = plain("", "503 Service Unavailable")
    site.steer({"static": {"service": "web", "probe": {**HTTP, "fall": 1}}})
    site.gtm.start()
    until(lambda: not site.at_primary(), "it fails over")
    site.gtm.kill()
    site.origins[STANDBY].answers["/"] = lambda *_: released.wait(60)
    n = len(primary.seen)
    site.gtm.start()
    try:
        site.stays_failed_over(lambda: len(primary.seen) > n + 5, "the primary fails again")
    finally:
        released.set()
