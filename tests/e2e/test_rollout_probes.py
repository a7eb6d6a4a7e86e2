# SPDX-License-Identifier: Apache-2.0
"""A rollout tests new and changed probes, although `fall` × `interval` is far longer than its stages."""
import copy
import subprocess

import pytest

from clients import dig
from cluster import WWW, ZONE_NAME
from managed_cluster import ManagedCluster
from name_server import NameServer
from origin import Origin, plain
from ports import free_port
from wait import until

MAIN, CLOSED, STANDBY, OTHER = "127.1.9.1", "127.1.9.2", "127.1.9.3", "127.1.9.4"
BAD = plain("", "503 Service Unavailable")
N_NAMES = 300  # more than a health report has rows for, and than a GTM compares at a time


class Site(ManagedCluster):
    def __init__(self, folder, n_gtms):
        super().__init__(folder)
        self.port, self.resolver = free_port(), NameServer()
        self.resolver.records["lb.example.net", "A"] = [CLOSED, MAIN]
        self.add_region("eu-west", 1)
        for i in range(n_gtms):
            self.add_gtm(f"gtm-{i + 1}")
        self.server = self.origins[MAIN] = Origin(MAIN, MAIN, self.port)
        self.server.answers["/bad"] = BAD
        self.files["rollout.yaml"] = {"wait": "0s"}
        self.files["gtm.yaml"]["dns"]["resolvers"] = [self.resolver.address]
        self.files["gtm.yaml"]["regions"] += [{"name": "main", "static_addresses": [MAIN]}, {"name": "sorry"}]
        self.add_name("own", {"address": MAIN, "probe": self.probe(path="/own")})
        self.add_name("down", {"address": CLOSED, "probe": self.probe()})
        self.add_name("host", {"address": "lb.example.net", "probe": self.probe(scheme="tcp")})
        self.add_name("parent", {"address": f"own.{ZONE_NAME}"})
        self.add_name("gossiped", MAIN, probe=self.probe())
        self.names.append({"name": f"static.{ZONE_NAME}", "service": "static", "policy": "failover", "regions": ["main"],
                           "probe": self.probe()})

    @property
    def names(self) -> list[dict]:
        return self.files["gtm.yaml"]["dns"]["zones"][0]["steer"]

    def probe(self, **keys) -> dict:
        return {"scheme": "http", "port": self.port, "interval": "30s", "timeout": "10s", **keys}

    def add_name(self, label, endpoint, **keys):
        self.names.append({"name": f"{label}.{ZONE_NAME}", "policy": "failover", **keys,
                           "endpoints": {"main": [endpoint], "sorry": [{"address": STANDBY, "probe": False}]}})

    def edit_probe(self, label, **keys):
        name = next(name for name in self.names if name["name"] == f"{label}.{ZONE_NAME}")
        owner = name if "probe" in name or name["name"] == WWW else name["endpoints"]["main"][0]
        owner.setdefault("probe", self.probe()).update(keys)


@pytest.fixture(scope="module")
def deployed(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("probes"), 2)
    try:
        yield site.deploy()
    finally:
        site.stop()
        site.resolver.stop()


@pytest.fixture
def site(deployed):
    files = copy.deepcopy(deployed.files)
    yield deployed
    deployed.files = files


@pytest.mark.parametrize("label, keys, where", [
    ("own", {"body": "TYPO"}, f"{MAIN} in main (the response body lacks the expected text)"),
    ("own", {"target": CLOSED}, MAIN),
    ("host", {"invert": True}, "lb.example.net"),
    ("parent", {"target": CLOSED}, f"own.{ZONE_NAME}"),
    ("gossiped", {"path": "/bad"}, f"{MAIN} in main (status 503)"),
    ("static", {"path": "/bad"}, MAIN),
    ("www", {}, "the edges in eu-west"),
])
def test_a_wrong_probe_is_rolled_back(site, label, keys, where):
    site.edit_probe(label, **keys)
    assert f"reports that the new probe of {label}.{ZONE_NAME} fails at {where}" in site.apply(status=2)
    assert list(dig(site.dns("gtm-1"), f"parent.{ZONE_NAME}").addresses) == [MAIN]


def test_outages_and_new_endpoints_are_not_blamed_on_a_probe(site):
    for label in "own", "down", "host", "gossiped", "static":
        site.edit_probe(label, timeout="9s")
    site.add_name("new", {"address": CLOSED, "probe": site.probe()})
    site.server.answers["/own"] = BAD
    site.apply()
    del site.server.answers["/own"]


def test_force_and_undo_accept_a_failing_probe(site):
    site.edit_probe("own", path="/bad")
    site.apply("--force")
    site.edit_probe("own", path="/repaired")
    site.apply()
    site.rollout("undo", "--wait")


def test_a_secret_in_a_header_is_tested_and_stays_on_the_gtms(site):
    def set_secret(value, status=0):
        (site.folder / "value").write_text(value)
        return site.ctl("gtm-1", "secret", "set", "probe", site.folder / "value", "--role", "gtm", "--wait", status=status)

    site.server.answers["/secret"] = lambda seen, peer: peer.sock.sendall(plain("") if "Bearer SECRET-good" in seen.header("Authorization") else BAD)
    said = set_secret("SECRET-good-1")
    site.files["token"] = "SECRET-of-file\n"
    site.files |= {f"token-gtm-{n}": "Bearer SECRET-of-one\n" for n in (1, 2)}
    site.edit_probe("own", path="/secret", interval="1s",
                    headers={"Authorization": "Bearer ${secret.probe}", "A": {"file": "token"}, "B": {"file": "secret:probe"},
                             "C": {"file": "token-${node.name}"}})
    said += site.rollout("plan", site.write_directory()) + site.apply() + set_secret("SECRET-good-2")
    until(lambda: ("SECRET-of-file", "SECRET-good-2") in {(seen.header("A"), seen.header("B")) for seen in site.server.requests("/secret")},
          "the new value is sent", 90)
    said += set_secret("SECRET-bad", status=2)
    assert f"the new probe of own.{ZONE_NAME} fails at {MAIN}" in said
    site.origins[OTHER] = Origin(OTHER, OTHER, site.port)
    site.origins[OTHER].answers["/secret"] = lambda seen, peer: peer.sock.sendall(BAD if seen.header("A") else plain(""))
    site.names[1]["endpoints"]["main"][0]["address"] = OTHER
    said += site.apply(status=2)
    assert f"{OTHER}, which fails its probe (status 503)" in said
    said += site.ctl("gtm-2", "config", "show") + "".join(member.log() + str(site.status(member.name)) for member in site.programs)
    assert "SECRET" not in said
    assert subprocess.run(["grep", "-rqs", "SECRET", site.folder / "eu-west-1"], check=False).returncode == 1


def test_one_gtm_finds_one_wrong_probe_among_many_changed_ones(tmp_path):
    site = Site(tmp_path, 1)
    try:
        for i in range(N_NAMES):
            site.add_name(f"n{i}", {"address": CLOSED, "probe": site.probe()})
        site.add_name("last", {"address": MAIN, "probe": site.probe()})
        site.deploy()
        for i in range(N_NAMES):
            site.edit_probe(f"n{i}", path="/other")
        site.edit_probe("last", path="/bad")
        site.names[-1]["service"] = "renamed"
        assert f"the new probe of last.{ZONE_NAME} fails at {MAIN}" in site.apply(status=2)
    finally:
        site.stop()
        site.resolver.stop()
