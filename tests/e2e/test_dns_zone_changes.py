# SPDX-License-Identifier: Apache-2.0
"""Changes to a zone that is being served: losing signatures, serials, NOTIFY and included files."""
import os
import shutil
import signal
import socket
import subprocess

import dns.message
import dns.rcode
import pytest

from clients import dig
from mmdb import write_mmdb
from ports import free_port
from program import Program, run_tool
from wait import until

ZONE, CLASSLESS = "example.test", "0/26.2.0.192.in-addr.arpa"
EXIT_CONFIG, DEADLINE_S = 78, 60


def zone_text(serial: int = 1, more: str = "") -> str:
    return f"$TTL 300\n@ SOA ns.example.net. h.example.net. {serial} 3600 600 86400 300\n@ NS ns.example.net.\n{more}"


class Gtm(Program):
    def __init__(self, folder, zone: dict, host: str = "127.0.0.1", **config):
        self.server = f"{host}:{free_port()}"
        super().__init__("gtm", "meridian-gtm", {
            "node": {"name": "gtm", "region": "here"},
            "dns": {"listen": [self.server], "workers": 1, "zones": [{"name": ZONE, "file": "zone", **zone}]}, **config}, folder)
        self.zone, self.zone_file = self.config["dns"]["zones"][0], self.folder / "zone"
        self.zone_file.write_text(zone_text())

    def reload(self, outcome: str = "config.loaded") -> str:
        """What the reload logs."""
        self.write_config()
        start = len(self.log())
        self.signal(signal.SIGHUP)
        until(lambda: outcome in self.log()[start:], outcome, DEADLINE_S)
        return self.log()[start:]

    def is_signed(self) -> bool:
        return "RRSIG" in dig(self.server, self.zone["name"], "SOA", "+dnssec", "+time=15").text


def make_key(gtm: Gtm, directory: str = ".") -> int:
    """Returns the key tag."""
    (gtm.folder / directory).mkdir(exist_ok=True)
    return int(subprocess.check_output(["dnssec-keygen", "-q", "-a", "13", "-f", "KSK", gtm.zone["name"]],
                                       cwd=gtm.folder / directory, text=True).split("+")[-1])


@pytest.mark.parametrize("config, list_file", [({"state_directory": "."}, "signed-zones"),
                                               ({"process": {"upgrade_socket": "t"}}, "t.signed-zones")])
def test_a_signed_zone_becomes_unsigned_only_with_allow_unsigned(tmp_path, config, list_file):
    gtm = Gtm(tmp_path, {"name": CLASSLESS, "dnssec": {"keys": ".", "zsk_lifetime": "30d"}}, **config)
    make_key(gtm)
    gtm.start()
    assert "`zsk_lifetime` has no effect with `policy: files`" in gtm.log()
    del gtm.zone["dnssec"]
    assert "would become unsigned" in gtm.reload("config.kept")
    assert gtm.is_signed()
    assert "allow_unsigned" in run_tool("meridian-gtm", gtm.path, status=EXIT_CONFIG), "a restart or a binary upgrade"

    gtm.zone["allow_unsigned"] = True
    gtm.reload()
    until(lambda: not gtm.is_signed(), "the zone is unsigned", DEADLINE_S)
    assert (gtm.folder / list_file).read_text() == ""
    del gtm.zone["allow_unsigned"]
    gtm.write_config()
    assert "warning" not in run_tool("meridian-gtm", "--check", gtm.path)
    gtm.shut_down()


def test_replacing_every_ksk_is_refused_or_warned_of(tmp_path):
    gtm = Gtm(tmp_path, {"dnssec": {"keys": "keys", "dnskey_ttl": "1s", "propagation_delay": "0s"}}, state_directory=".")
    old, new = make_key(gtm, "old"), make_key(gtm, "new")
    (gtm.folder / "keys").symlink_to("old")
    os.utime(gtm.folder / "old", (1, 1))  # the GTM notices a change by the directory's time
    gtm.start()
    gtm.zone["dnssec"]["keys"] = "new"
    assert f"would lose every KSK (key tag {old})" in gtm.reload("config.kept")
    assert f"loses every KSK (key tag {old})" in run_tool("meridian-gtm", "--check", gtm.path)

    (gtm.folder / "empty").mkdir()
    gtm.zone["dnssec"].update(keys="empty", policy="csk")
    assert "The zone is signed already" in gtm.reload("config.kept")
    assert f"loses every KSK (key tag {old})" in run_tool("meridian-gtm", "--check", gtm.path)

    (gtm.folder / "next").symlink_to("new")
    (gtm.folder / "next").rename(gtm.folder / "keys")
    until(lambda: (gtm.folder / "signed-zones").read_text() == f"{ZONE}. {new}\n", "the new key is recorded", DEADLINE_S)
    until(lambda: f"dnssec.ksk_lost zone={ZONE} key={old}" in gtm.log(), "the warning", DEADLINE_S)

    shutil.copytree(gtm.folder / "new", gtm.folder / "copy")
    gtm.zone["dnssec"] = {"keys": "copy"}
    assert "KSK" not in gtm.reload(), "another directory that has the current key"
    gtm.shut_down()


def test_check_reads_the_database_and_the_listeners(tmp_path):
    def check(status: int = 0) -> str:
        gtm.write_config()
        return run_tool("meridian-gtm", "--check", gtm.path, status=status)

    steer = {"name": f"www.{ZONE}", "service": "web", "overrides": [{"countries": "gb", "regions": "here"}]}
    gtm = Gtm(tmp_path, {"steer": [steer]}, regions=[{"name": "here", "static_addresses": ["127.1.0.1"]}],
              geography={"database": "geo.mmdb", "country_path": "place.iso_code"})
    write_mmdb(gtm.folder / "geo.mmdb", {"81.0.0.0/24": {"place": {"iso_code": "GB"}}})
    assert "warning" not in check()
    steer["overrides"].insert(0, {"clients": ["0.0.0.0/0", "::/0"], "regions": "here"})
    assert "GB never matches" in check()
    del steer["overrides"]
    gtm.config["geography"]["country_path"] = "place.name"
    assert "has a country code at `country_path`" in check()
    gtm.config["dns"]["listen"] = f"unix:{tmp_path}/dns"
    assert "cannot be served on the Unix socket" in check(EXIT_CONFIG)


def test_a_presigned_zone_keeps_its_signatures_and_cannot_be_steered(tmp_path):
    gtm = Gtm(tmp_path, {}, regions=[{"name": "here", "static_addresses": ["127.1.0.1"]}])
    make_key(gtm)
    subprocess.run(["dnssec-signzone", "-q", "-S", "-z", "-n", "1", "-o", ZONE, "zone"], cwd=gtm.folder, check=True,
                   stdout=subprocess.DEVNULL)
    (gtm.folder / "zone.signed").rename(gtm.zone_file)
    gtm.start()
    assert "pre-signed" not in gtm.log()
    gtm.zone["steer"] = [{"name": f"www.{ZONE}", "service": "web"}]
    assert "cannot be steered in a pre-signed zone" in gtm.reload("config.kept")
    del gtm.zone["steer"]
    gtm.zone_file.write_text(zone_text(2))
    assert "would become unsigned" in gtm.reload("config.kept")
    gtm.shut_down()


def test_notify_source_and_refusals(tmp_path):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as secondary:
        secondary.bind(("127.0.0.1", 0))
        secondary.settimeout(DEADLINE_S)

        def refuse_notify() -> str:
            data, peer = secondary.recvfrom(4096)
            response = dns.message.make_response(dns.message.from_wire(data))
            response.set_rcode(dns.rcode.REFUSED)
            secondary.sendto(response.to_wire(), peer)
            return peer[0]

        gtm = Gtm(tmp_path, {"secondaries": [{"address": "%s:%d" % secondary.getsockname()}],
                             "steer": [{"name": f"www.{ZONE}", "service": "web"}]}, "127.0.0.53",
                  regions=[{"name": "here", "static_addresses": ["127.1.0.1"]}], fallback={f"WWW.{ZONE}.": ["127.1.0.1"]})
        gtm.zone_file.write_text(zone_text(5))
        gtm.start()
        assert refuse_notify() == "127.0.0.53"
        until(lambda: "notify.refused" in gtm.log() and "REFUSED" in gtm.log(), "the refusal is logged", DEADLINE_S)

        gtm.config["dns"]["notify_source"] = ["::1", "127.0.0.54"]
        gtm.zone_file.write_text(zone_text(6))
        gtm.reload()
        until(lambda: refuse_notify() == "127.0.0.54", "NOTIFY from notify_source", DEADLINE_S)
        gtm.shut_down()


def test_included_files_are_watched(tmp_path):
    gtm = Gtm(tmp_path, {}, process={"watch": True})
    gtm.zone_file.write_text(zone_text(1, "$INCLUDE hosts\n"))
    (gtm.folder / "hosts").write_text("h A 127.0.0.1\n")
    gtm.start()
    (gtm.folder / "hosts").write_text("$INCLUDE later\n")
    until(lambda: gtm.log().count("config.kept") >= 2, "the missing file is reported, and the watch has settled", DEADLINE_S)
    (gtm.folder / "later").write_text("h A 127.0.0.2\n")
    until(lambda: dig(gtm.server, f"h.{ZONE}").addresses == ["127.0.0.2"], "the new file is loaded", DEADLINE_S, 0.5)
    gtm.shut_down()


def test_a_reload_finds_a_change_with_the_same_size_and_timestamp(tmp_path):
    gtm = Gtm(tmp_path, {}, state_directory=".")
    gtm.zone_file.write_text(zone_text(1, "$INCLUDE hosts\n"))

    def write_address(address: str) -> None:
        (gtm.folder / "hosts").write_text(f"h A {address}\n")
        os.utime(gtm.folder / "hosts", (1, 1))

    def serves(address: str) -> None:
        until(lambda: dig(gtm.server, f"h.{ZONE}").addresses == [address], address, DEADLINE_S)

    write_address("127.0.0.1")
    gtm.start()
    gtm.config["dns"]["zones"].insert(0, {"name": "first.test", "file": "zone"})  # moves the unchanged zone
    gtm.reload()
    serves("127.0.0.1")
    write_address("127.0.0.x")
    assert "hosts:1" in gtm.reload("config.kept")
    write_address("127.0.0.2")
    gtm.reload()
    serves("127.0.0.2")
    gtm.zone["update"] = {}
    gtm.reload()
    serves("127.0.0.2")
    gtm.shut_down()


def test_an_unchanged_zone_is_checked_against_new_settings(tmp_path):
    gtm = Gtm(tmp_path, {})
    gtm.zone_file.write_text(zone_text(1, "h A 127.0.0.1\nh A 127.0.0.2\n"))
    gtm.start()
    assert "has 2 records" not in gtm.reload()
    gtm.zone["max_records_per_type"] = 1
    assert "has 2 records" in gtm.reload() and "has 2 records" in gtm.reload()
    gtm.shut_down()
