# SPDX-License-Identifier: Apache-2.0
"""Keys that are followed by others while a validating resolver asks all the time, with TTLs of a second."""
import contextlib
import fcntl
import pathlib
import subprocess

import dns.dnssec
import dns.exception
import dns.flags
import dns.message
import dns.rcode
import dns.rdatatype
import pytest

from cluster import free_port
from clients import dig
from program import Program, now_s, run_tool
from signed_site import ZONE, SignedSite, ask
from wait import until

PARENT = "test"
CHILD_ZONE = "$TTL 1\n@ SOA ns h 1 3600 600 86400 1\n@ NS ns\nns A 127.0.0.1\nwww A 192.0.2.80\n*.wild TXT any\n"
PARENT_ZONE = "$TTL 1\n@ SOA ns h 1 3600 600 86400 1\n@ NS ns\nns A 127.0.0.1\nexample NS ns.example\nns.example A 127.0.0.1\n"
TIMES = {"dnskey_ttl": "1s", "max_zone_ttl": "1s", "parent_ds_ttl": "1s", "propagation_delay": "4s"}
UNBOUND = """\
server:
  directory: "{folder}"
  chroot: ""
  username: ""
  pidfile: "{folder}/unbound.pid"
  interface: 127.0.0.1@{port}
  do-not-query-localhost: no
  use-syslog: no
  logfile: "{folder}/unbound.log"
  val-log-level: 2
  trust-anchor-file: "{anchor}"
  local-zone: "test." nodefault
remote-control:
  control-enable: no
stub-zone:
  name: "test"
  stub-addr: 127.0.0.1@{parent}
stub-zone:
  name: "example.test"
{children}
"""


class Family:
    """A parent zone, and a zone below it that two servers sign with the keys of one folder."""

    def __init__(self, folder: pathlib.Path, **dnssec: object):
        self.folder, self.keys = folder, folder / "keys"
        self.keys.mkdir()
        (folder / "parent-keys").mkdir()
        made = subprocess.run(["ldns-keygen", "-a", "ED25519", "-k", PARENT], cwd=folder / "parent-keys", check=True, capture_output=True, text=True)
        self.anchor = folder / "parent-keys" / f"{made.stdout.strip()}.key"
        (folder / "child.zone").write_text(CHILD_ZONE)
        self.parent = self._gtm("parent", PARENT, folder / "parent.zone", {"keys": str(folder / "parent-keys")})
        self.children = [self._gtm(name, ZONE, folder / "child.zone", {"keys": str(self.keys), **TIMES, **dnssec}) for name in ("one", "two")]
        self.resolver = free_port()
        self.delegate(set())
        self._unbound: subprocess.Popen | None = None

    def _gtm(self, name: str, zone: str, file: pathlib.Path, dnssec: dict) -> Program:
        return Program(name, "meridian-gtm", {
            "node": {"name": name, "region": "here"}, "admin": {"socket": str(self.folder / f"{name}.sock")},
            "dns": {"listen": [f"127.0.0.1:{free_port()}"], "workers": 1, "zones": [{"name": zone, "file": str(file), "dnssec": dnssec}]}}, self.folder)

    def delegate(self, ds: set[str]) -> None:
        (self.folder / "parent.zone").write_text(PARENT_ZONE + "".join(f"example DS {text}\n" for text in ds))

    def start(self) -> "Family":
        for gtm in (self.parent, *self.children):
            gtm.start()
        config = self.folder / "unbound.conf"
        config.write_text(UNBOUND.format(folder=self.folder, port=self.resolver, anchor=self.anchor, parent=port(self.parent),
                                         children="\n".join(f"  stub-addr: 127.0.0.1@{port(child)}" for child in self.children)))
        self._unbound = subprocess.Popen(["unbound", "-d", "-c", config], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        until(lambda: dig(f"127.0.0.1:{self.resolver}", PARENT, "SOA").status == "NOERROR", "unbound answers")
        return self

    def stop(self) -> None:
        for gtm in (self.parent, *self.children):
            gtm.shut_down()
        if self._unbound:
            self._unbound.kill()
            self._unbound.wait()

    def wanted_ds(self) -> set[str]:
        """What the zone asks its parent to have."""
        return texts(port(self.children[0]), ZONE, "CDS")

    def register(self) -> None:
        """As a registrar does it who looks for CDS records."""
        wanted = self.wanted_ds()
        if not wanted or texts(port(self.parent), ZONE, "DS") == wanted:
            return
        self.delegate(wanted)
        self.parent.signal(1)
        until(lambda: texts(port(self.parent), ZONE, "DS") == wanted, "the parent has the DS")
        for text in () if "ds_resolvers" in self.children[0].config["dns"] else wanted:
            run_tool("meridianctl", "dnssec", "ds-seen", ZONE, text.split()[0], "--admin", f"unix:{self.folder}/one.sock")

    def resolve(self, name: str) -> dns.message.Message:
        """Retransmits like a stub resolver. unbound drops a reply that took over 1.9 s (its discard-timeout), as it
        can while it backs off from a stopped server."""
        for _ in range(2):
            with contextlib.suppress(dns.exception.Timeout):
                return ask(self.resolver, name, "A")
        return ask(self.resolver, name, "A")

    def believed(self) -> bool:
        """All that unbound says of the zone, with what it has kept and without."""
        for name, rcode in ((f"www.{ZONE}", dns.rcode.NOERROR), (f"no.{ZONE}", dns.rcode.NXDOMAIN), (ZONE, dns.rcode.NOERROR)):
            answer = self.resolve(name)
            assert answer.rcode() == rcode, f"{answer}\n{(self.folder / 'unbound.log').read_text()[-3000:]}"
            if not answer.flags & dns.flags.AD:
                return False
        return True


def port(gtm: Program) -> int:
    return int(gtm.config["dns"]["listen"][0].split(":")[1])


def texts(server: int, name: str, rdtype: str) -> set[str]:
    return {rdata.to_text() for rrset in ask(server, name, rdtype).answer
            if rrset.rdtype == dns.rdatatype.from_text(rdtype) for rdata in rrset}


def tags(gtm: Program) -> set[int]:
    return {dns.dnssec.key_id(key) for rrset in ask(port(gtm), ZONE, "DNSKEY").answer if rrset.rdtype == dns.rdatatype.DNSKEY for key in rrset}


@pytest.mark.parametrize("policy", ["csk", "ksk-and-zsk"])
def test_all_keys_are_followed_and_nobody_notices(tmp_path, policy):
    family = Family(tmp_path, policy=policy, ksk_lifetime="12s", zsk_lifetime="12s")
    if policy == "csk":  # else somebody says that the DS is there
        family.children[0].config["dns"]["ds_resolvers"] = [f"127.0.0.1:{family.resolver}"]
        family.children[0].write_config()
    try:
        family.start()
        first = until(lambda: tags(family.children[0]) == tags(family.children[1]) and tags(family.children[0]), "both have the same keys")
        assert len(first) == (1 if policy == "csk" else 2)
        until(family.wanted_ds, "the parent may have the DS")
        family.register()
        until(family.believed, "the chain is whole")

        end = now_s() + 120
        while any(first & tags(child) for child in family.children):
            family.register()
            assert family.believed(), "a chain was broken"
            assert now_s() < end, "the first keys are there still"
        until(lambda: not any(int(key.stem.split("+")[2]) in first for key in family.keys.glob("K*")), "and their files")
        assert {key.stat().st_mode & 0o7777 for key in family.keys.glob("*.private")} == {0o640}
        assert family.children[0].stop() == 0
        assert family.believed()
    finally:
        family.stop()


def test_keys_take_their_steps_without_a_reload(tmp_path):
    """As dnssec-keygen and dnssec-settime plan them."""
    site = SignedSite(tmp_path, "nsec", [("ED25519", "-k"), ("ED25519",)], dnskey_ttl="1s", propagation_delay="1s")
    folder, old = site.keys[0].parent, int(site.keys[1].stem.split("+")[2])
    www = f"www.{ZONE}"
    try:
        site.steer(f"geo.{ZONE}", {"eu-west": ["192.0.2.1"]}).start()
        made = subprocess.run(["dnssec-keygen", "-q", "-a", "ED25519", "-K", folder, "-P", "now", "-A", "+3", ZONE], check=True, capture_output=True, text=True)
        new = int(made.stdout.strip().split("+")[2])
        until(lambda: new in tags(site.gtm), "the new key is published")
        assert site.signer(www) == old
        subprocess.run(["dnssec-settime", "-f", "-K", folder, "-I", "+4", "-D", "+7", site.keys[1].stem], check=True, capture_output=True)
        until(lambda: site.signer(www) == new == site.signer(f"geo.{ZONE}"), "the new key signs, also what is steered")
        until(lambda: old not in tags(site.gtm), "the old key is gone")
        assert "fully validated" in site.delv(www, "A")
    finally:
        site.stop()


def test_keys_that_are_lost_go_on_in_memory(tmp_path):
    """A folder that is not mounted any more looks empty: new keys would break the chain."""
    family = Family(tmp_path, policy="csk")
    gtm, away = family.children[0], tmp_path / "away"
    away.mkdir()
    try:
        first = tags(gtm.start())
        for file in family.keys.glob("K*"):
            file.rename(away / file.name)
        until(lambda: "check that it is mounted" in gtm.log(), "it is told")
        gtm.signal(1)
        until(lambda: "expected a key that can sign" in gtm.log(), "a reload is refused")
        assert tags(gtm) == first and not list(family.keys.glob("K*"))
        for file in away.iterdir():
            file.rename(family.keys / file.name)
        said = run_tool("meridianctl", "dnssec", "--admin", f"unix:{tmp_path}/one.sock")
        assert str(*first) in said and "keys and data" in said
    finally:
        family.stop()


def test_a_check_makes_no_keys_and_needs_a_folder(tmp_path):
    family = Family(tmp_path, policy="csk")
    config = family.children[0].path
    run_tool("meridian-gtm", "--check", config)
    assert not list(family.keys.iterdir())
    family.children[0].config["process"] = {"user": "nobody"}
    family.children[0].write_config()
    assert "chown" in run_tool("meridian-gtm", "--check", config), "nobody may not write there"
    family.keys.rmdir()
    said = run_tool("meridian-gtm", "--check", config, status=78)
    assert "cannot be read" in said and str(family.keys) in said


def test_who_has_seen_the_ds_waits_for_the_folder_and_is_told_what_to_do(tmp_path):
    family = Family(tmp_path, policy="csk")
    try:
        words = ("meridianctl", "dnssec", "ds-seen", ZONE, *tags(family.children[0].start()), "--admin", f"unix:{tmp_path}/one.sock")
        with open(family.keys / ".lock", "rb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            began_s = now_s()
            assert "try again" in run_tool(*words, status=1)
            assert now_s() - began_s >= 0.5
        run_tool(*words)
    finally:
        family.stop()
