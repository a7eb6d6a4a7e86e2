# SPDX-License-Identifier: Apache-2.0
"""BIND, Knot and NSD have the addresses of steered names and ALIAS records, and follow their changes."""
import contextlib
import socket
import time

import dns.exception
import dns.message
import dns.query
import dns.zone
import pytest

from clients import dig
from cluster import ZONE_NAME, Cluster
from name_server import NameServer
from nsd import Nsd, serial_at
from signed_site import ZONE, ask
from update_site import UpdateSite, full, values
from wait import until

LB = "lb.cloud.test"
ANYONE = [{"clients": ["127.0.0.0/8"]}]
EU, US = "127.1.0.1", "127.2.0.1"


def steered(name: str, policy: str = "failover", **keys: object) -> dict:
    return {"name": full(name), "policy": policy, "endpoints": {"eu": [EU], "us": [US]}, **keys}


def fence(network: str, *regions: str) -> dict:
    return {"clients": [network], "regions": list(regions), "strict": True}


@pytest.fixture
def resolver():
    server = NameServer(1)
    server.records = {(LB, "A"): ["192.0.2.1"], (LB, "AAAA"): ["2001:db8::1"]}
    yield server
    server.stop()


def prepare(site: UpdateSite, resolver: NameServer) -> None:
    for gtm in site.gtms:
        del gtm.config["fallback"]
        gtm.config["regions"] += [{"name": "eu", "static_addresses": [EU]}, {"name": "us", "static_addresses": [US]}]
        gtm.config["steering"] = {"default_probe": False}
        gtm.config["dns"]["resolvers"] = [resolver.address]
        gtm.zone["steer"][0]["regions"] = ["here"]


@pytest.fixture
def site(tmp_path, resolver):
    with UpdateSite(tmp_path) as made:
        prepare(made, resolver)
        yield made


def start_secondary(site: UpdateSite, program: str, stack: contextlib.ExitStack) -> int:
    """Starts the GTM too. Returns the secondary's port."""
    gtm, folder, nsd = site.gtms[0], site.folder, Nsd(site.folder, site.secrets["unlisted"])
    port = nsd.port
    gtm.zone["secondaries"] = [f"127.0.0.1:{port}"]
    gtm.start()
    if program == "nsd":
        nsd.lines = [f"request-xfr: 127.0.0.1@{gtm.port} NOKEY", "allow-notify: 127.0.0.1 NOKEY"]
        stack.enter_context(nsd)
    elif program == "named":
        (folder / "named.conf").write_text(f"""controls {{}};
            options {{ directory "{folder}"; pid-file none; session-keyfile none; recursion no; notify no;
                listen-on port {port} {{ 127.0.0.1; }}; listen-on-v6 {{ none; }}; dnssec-validation no; }};
            zone {ZONE} {{ type secondary; primaries {{ 127.0.0.1 port {gtm.port}; }}; }};""")
        site.run("named", "-g", "-n1", "-c", folder / "named.conf")
    else:
        (folder / "knot.conf").write_text(f"""
server:\n  listen: 127.0.0.1@{port}\n  rundir: {folder}\n  udp-workers: 1\n  tcp-workers: 1\n  background-workers: 1
database:\n  storage: {folder}
remote:\n  - id: gtm\n    address: 127.0.0.1@{gtm.port}
acl:\n  - id: gtm\n    address: 127.0.0.1\n    action: notify
zone:\n  - domain: {ZONE}\n    storage: {folder}\n    master: gtm\n    acl: gtm
""")
        site.run("knotd", "-c", folder / "knot.conf")
    until(lambda: serial_at(f"127.0.0.1:{port}"), "the secondary has the zone, long before its retry interval")
    return port


def awaits(port: int, name: str, expected: list[str], rdtype: str = "A") -> None:
    until(lambda: values(ask(port, full(name), rdtype), rdtype) == expected, f"the secondary has {expected} at {name}", 60, 0.1)


def transferred(port: int, server: str = "127.0.0.1", zone: str = ZONE) -> dict[str, list[str]]:
    """The IPv4 addresses by name; empty while the transfer is refused."""
    with contextlib.suppress(dns.exception.DNSException):
        records = dns.zone.from_xfr(dns.query.xfr(server, zone, port=port, lifetime=20)).iterate_rdatasets("A")
        return {str(name): sorted(map(str, rdataset)) for name, rdataset in records}
    return {}


@pytest.mark.parametrize("program, denial, is_dynamic", [("named", None, True), ("knotd", "nsec", False), ("nsd", "nsec3", True)])
def test_a_secondary_has_every_kind_of_name_and_follows_it(site, resolver, program, denial, is_dynamic):
    gtm, = (site.sign(denial) if denial else site).gtms
    if not is_dynamic:
        del gtm.zone["update"]
    gtm.config["fallback"] = {full("all"): ["2001:db8::9"], full("fenced"): [EU]}
    gtm.write_zone(f"@ ALIAS {LB}.\n*.wild ALIAS first\n")
    gtm.zone["steer"] += [steered("first"), steered("all", "all"), steered("near", "nearest"),
                          steered("canary", "weighted", weights={"eu": 1, "us": 99}),
                          steered("fenced", overrides=[fence("10.0.0.0/8", "us")]),
                          steered("host", endpoints={"eu": [LB]}), steered("tree", endpoints={"eu": [full("host")]})]
    with contextlib.ExitStack() as stack:
        port = start_secondary(site, program, stack)
        expected = {"www": ["127.0.0.80"], "first": [EU], "x.wild": [EU], "all": [EU, US], "near": [EU, US], "canary": [US],
                    "fenced": [US], "host": ["192.0.2.1"], "tree": ["192.0.2.1"], "@": ["192.0.2.1"]}
        for name, addresses in expected.items():
            awaits(port, name, addresses)
        awaits(port, "tree", ["2001:db8::1"], "AAAA")

        resolver.records = {(LB, "A"): ["192.0.2.2"]}
        gtm.ctl("drain", "endpoint", EU)
        for name in "@", "host", "tree":
            awaits(port, name, ["192.0.2.2"])
            awaits(port, name, [], "AAAA")
        awaits(port, "x.wild", [US])
        if denial:
            validator = site.resolver(port)
            assert [validator.records(name) for name in ("@", "tree", "x.wild")] == [["192.0.2.2"], ["192.0.2.2"], [US]]
            assert validator.records("@", "AAAA") == validator.records("absent") == []

        gtm.stop()
        resolver.records = {(LB, "A"): ["192.0.2.3"]}
        gtm.start()
        awaits(port, "@", ["192.0.2.3"])
        resolver.records = {}
        awaits(port, "@", [])


@pytest.mark.parametrize("program, denial", [("named", None), ("nsd", "nsec")])
def test_updates_add_and_replace_an_alias(site, program, denial):
    gtm, = (site.sign(denial) if denial else site).gtms
    del gtm.zone["steer"]
    with contextlib.ExitStack() as stack:
        port = start_secondary(site, program, stack)
        gtm.ctl("record", "add", full("app"), "ALIAS", f"{LB}.")
        awaits(port, "app", ["192.0.2.1"])
        gtm.ctl("record", "add", full("app"), "ALIAS", full("ns1"), "--replace")
        awaits(port, "app", ["192.0.2.53"])
        gtm.ctl("record", "delete", full("app"), "ALIAS")
        gtm.add("app", "CNAME", full("mail"))
        awaits(port, "app", [full("mail")], "CNAME")
        if denial:
            assert site.resolver(port).records("app") == ["192.0.2.25", "192.0.2.26"]


def test_replicated_gtms_agree_on_the_serial(tmp_path, resolver):
    with UpdateSite(tmp_path, 2) as site:
        prepare(site, resolver)
        for gtm in site.gtms:
            gtm.zone["allow_transfer"] = ANYONE
            gtm.write_zone(f"@ ALIAS {LB}.\n")
        first, second = site.start()
        for address in "192.0.2.8", "192.0.2.9":
            serial = first.serial()
            resolver.records[LB, "A"] = [address]
            second.add("other", "A", address)
            until(lambda wanted=[address], old=serial: all(transferred(gtm.port).get("@") == wanted for gtm in site.gtms)
                  and first.serial() == second.serial() > old + 1, "both have the address and one serial", 60, 0.2)


def test_no_transfer_lacks_an_address_that_is_being_resolved(site, resolver):
    gtm, = site.gtms
    gtm.zone["allow_transfer"] = ANYONE
    gtm.write_zone(f"@ ALIAS {LB}.\n")
    resolver.silent = True
    gtm.start()
    early = transferred(gtm.port)
    resolver.silent = False
    assert not early or gtm.says("target.query_failed"), "only a lookup that has failed ends the wait"
    until(lambda: transferred(gtm.port)["@"] == ["192.0.2.1"], "the transfer has the address")


def test_a_binary_upgrade_notifies_again_after_the_old_process_may_have_answered(site):
    def acknowledge() -> int:
        notice, _, sender = dns.query.receive_udp(secondary, expiration=time.time() + 30)
        dns.query.send_udp(secondary, dns.message.make_response(notice), sender)
        return notice.id

    gtm, = site.gtms
    with socket.socket(type=socket.SOCK_DGRAM) as secondary:
        gtm.zone["steer"], gtm.zone["allow_transfer"] = [], ANYONE
        gtm.start()
        secondary.bind(("127.0.0.1", 0))
        secondary.setblocking(False)
        gtm.zone["secondaries"] = [f"127.0.0.1:{secondary.getsockname()[1]}"]
        gtm.start()
        assert acknowledge() == acknowledge()


def test_a_name_without_addresses_lets_the_serial_settle(tmp_path, resolver):
    first_seen: dict[int, float] = {}

    def is_settled() -> bool:
        """For longer than the interval at which the GTMs poll each other."""
        serial, now = first.serial(), time.monotonic()
        return now - first_seen.setdefault(serial, now) > 6 and second.serial() == serial

    with UpdateSite(tmp_path, 2) as site:
        prepare(site, resolver)
        for gtm in site.gtms:
            gtm.zone["allow_transfer"] = ANYONE
            gtm.write_zone("old ALIAS gone.cloud.test.\n")
        first, second = site.gtms
        first.start()
        started = time.monotonic()
        until(lambda: time.monotonic() > started + 2, "the clock gives the second GTM a higher serial")
        second.start()
        until(lambda: all(transferred(gtm.port) for gtm in site.gtms), "both allow transfers")
        until(is_settled, "both keep one serial", 30)


def test_a_name_without_addresses_keeps_the_serial_in_a_reload(site):
    gtm, = site.gtms
    gtm.zone["allow_transfer"] = ANYONE
    gtm.write_zone("old ALIAS gone.cloud.test.\n")
    gtm.start()
    until(lambda: transferred(gtm.port), "the first transfer")
    serial = gtm.serial()
    gtm.reload()
    until(lambda: transferred(gtm.port), "the next transfer")
    assert gtm.serial() == serial


def test_removing_a_geofence_raises_the_serial(site):
    gtm, = site.gtms
    fenced = steered("fenced", overrides=[fence("10.0.0.0/8", "us")])
    gtm.zone["steer"].append(fenced)
    gtm.zone["allow_transfer"] = ANYONE
    gtm.config["fallback"] = {full("fenced"): ["192.0.2.99"]}
    gtm.start()
    assert until(lambda: transferred(gtm.port), "the first transfer")["fenced"] == [US]
    serial = gtm.serial()
    del fenced["overrides"]
    gtm.reload()
    until(lambda: transferred(gtm.port)["fenced"] == ["192.0.2.99"], "the transfer has the fallback")
    assert gtm.serial() > serial


def test_a_new_geofence_drops_the_last_known_addresses_outside_it(site):
    gtm, = site.gtms
    gtm.config["regions"].append({"name": "empty", "addresses": ["127.3.0.0/16"]})
    fenced, child = ({"name": full(name), "service": "web", "policy": "failover", "regions": ["eu", "empty"]}
                     for name in ("fenced", "child"))
    kept = {**fenced, "name": full("kept"), "regions": ["us"], "overrides": [fence("10.0.0.0/8", "us")]}
    (site.folder / "child").write_text(gtm.zone_file.read_text())
    gtm.config["dns"]["zones"].append({"name": full("child"), "file": str(site.folder / "child"), "steer": [child]})
    gtm.zone["steer"] += [fenced, kept, steered("tree", endpoints={"eu": [full("fenced")]})]
    gtm.zone["allow_transfer"] = ANYONE
    gtm.write_zone("@ ALIAS child\n")
    gtm.start()
    names = "fenced", "tree", "@"
    until(lambda: [transferred(gtm.port).get(name) for name in names] == [[EU]] * 3, "the names have the first region")

    fenced["overrides"] = child["overrides"] = [fence("10.0.0.0/8", "empty")]
    gtm.config["regions"][2] = {"name": "us", "addresses": ["127.2.0.0/16"]}
    serial = gtm.serial()
    gtm.reload()
    addresses = until(lambda: transferred(gtm.port), "the next transfer")
    assert not addresses.keys() & names and addresses["kept"] == [US] and gtm.serial() > serial

    serial = gtm.serial()
    gtm.reload()
    assert transferred(gtm.port) == addresses and gtm.serial() == serial


def test_changing_addresses_need_a_directory_for_the_serial(site):
    gtm, = site.gtms
    del gtm.zone["update"], gtm.config["state_directory"]
    gtm.check()
    gtm.zone["allow_transfer"] = ANYONE
    assert "set `state_directory`" in gtm.check(78)
    gtm.config["fallback"] = {full("www"): ["192.0.2.99"]}
    gtm.check()
    gtm.write_zone(f"@ ALIAS {LB}.\n")
    assert "set `state_directory`" in gtm.check(78)
    site.sign()
    gtm.check()


def test_geofences_without_a_common_region_are_refused(site):
    gtm, = site.gtms
    fenced = steered("fenced", overrides=[fence("10.0.0.0/8", "us"), fence("11.0.0.0/8", "eu")])
    gtm.zone["steer"].append(fenced)
    gtm.check()
    gtm.zone["allow_transfer"] = ANYONE
    assert "geofences share no region" in gtm.check(78)

    child = {"name": full("fenced"), "file": str(site.folder / "child"), "steer": [gtm.zone["steer"].pop()]}
    (site.folder / "child").write_text(gtm.zone_file.read_text())
    gtm.config["dns"]["zones"].append(child)
    gtm.check()
    gtm.write_zone("@ ALIAS fenced\n")
    assert "geofences share no region" in gtm.check(78)

    fenced["overrides"][1]["regions"].append("us")
    gtm.config["fallback"] = {full("fenced"): [EU]}
    gtm.start()
    assert until(lambda: transferred(gtm.port), "the first transfer")["@"] == [US]


def test_transfers_follow_the_edges_of_a_service(tmp_path, request):
    def serial(gtm: str) -> str:
        return dig(cluster.dns(gtm), ZONE_NAME, "SOA").text.split("SOA\t")[-1].split()[2]

    def agree_on(*edges: str) -> None:
        until(lambda: all(transferred(cluster.ports.dns, cluster.address[gtm], ZONE_NAME)["www"]
                          == [cluster.address[edge] for edge in edges] for gtm in cluster.gtms), f"transfers have {edges}", 60, 0.2)
        until(lambda: len({serial(gtm) for gtm in cluster.gtms}) == 1, "both have one serial", 60, 0.2)

    cluster = Cluster(tmp_path)
    request.addfinalizer(cluster.stop)
    cluster.add_region("eu-west", 2)
    for name in "gtm-1", "gtm-2":
        gtm = cluster.add_gtm(name)
        gtm.config["dns"]["zones"][0]["allow_transfer"] = ANYONE
        gtm.write_config()
    cluster.start()
    agree_on("eu-west-1", "eu-west-2")
    cluster.edges["eu-west-1"].stop()
    agree_on("eu-west-2")
