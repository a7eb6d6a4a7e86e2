# SPDX-License-Identifier: Apache-2.0
"""Denials that are signed when somebody asks (RFC 4470, 9824)."""
import random

import dns.flags
import dns.message
import dns.name
import dns.query
import dns.rcode
import pytest

from clients import metric
from program import run_tool
from signed_site import ZONE, SignedSite, ask

CO = 0x4000
LABELS = [b"\0", b"\xff", b"*", b"*\0", b")\xff", b"@", b"[", b"a", b"z", b"{", b"www", b"www\0", b"a\xff" * 20]


def _site(folder, denial: str, **dns_conf: object) -> SignedSite:
    site = SignedSite(folder, denial, [("ECDSAP256SHA256", "-k")])
    site.gtm.config["dns"].update(dns_conf)
    site.gtm.write_config()
    return site


def _full(byte: bytes, spare: int) -> dns.name.Name:
    """As long as a name can be, but for `spare` bytes."""
    left, labels = 255 - len(dns.name.from_text(ZONE).to_wire()) - spare, []
    while left > 1:
        size = min(63, left - 1) - (left == 65)  # a label of no byte is none
        labels.append(byte * size)
        left -= size + 1
    return dns.name.Name(labels + list(dns.name.from_text(ZONE).labels))


def _strange_names(rng: random.Random) -> list[dns.name.Name]:
    """`*` comes first in none: unbound holds what a wildcard answers for such a name to be forged, whoever signs it."""
    names = [_full(byte, spare) for byte in (b"\0", b"\xff", b"@", b"a") for spare in range(4)]
    above = [dns.name.from_text(name, dns.name.from_text(ZONE)) for name in ("@", "www", "wild", "empty", "new")]
    while len(names) < 200:
        labels = [rng.choice(LABELS) for _ in range(rng.choice([1, 1, 2, 3]))]
        if labels[0] != b"*":
            names.append(dns.name.Name(labels + list(rng.choice(above).labels)))
    return names


@pytest.mark.parametrize("denial", ["minimal", "compact"])
def test_a_validating_resolver_believes_what_is_said_of_the_strangest_names(tmp_path, denial):
    site = _site(tmp_path, denial)
    try:
        resolver = site.start().resolver()
        for name in _strange_names(random.Random(3)):
            ours, believed = ask(site.port, name, "TXT"), ask(resolver, name, "TXT")
            assert believed.rcode() == ours.rcode() and believed.flags & dns.flags.AD, f"{ours}\n{believed}"
        assert "fully validated" in site.delv(f"NoBody.{ZONE.upper()}", "A")
    finally:
        site.stop()


def _ask(site: SignedSite, name: str, rdtype: str = "A", flags: int = 0, tcp: bool = False) -> dns.message.Message:
    query = dns.message.make_query(f"{name}.{ZONE}", rdtype)
    query.use_edns(0, flags)
    return (dns.query.tcp if tcp else dns.query.udp)(query, "127.0.0.1", port=site.port, timeout=10)


@pytest.mark.parametrize("denial", ["minimal", "compact"])
def test_no_denial_tells_a_name_that_the_asker_did_not_know(tmp_path, denial):
    """Right before a label that ends in a zero there is no room for a name that is made up."""
    site = _site(tmp_path, denial)
    try:
        resolver = site.start().resolver()
        for form in ("b%s", "z%s", "*%s", "empty%s", "wild%s", "child%s", "old%s", "c%s.wild", "host%s.wild", "%s.new"):
            for zeros in (r"\000", r"\000\000"):
                name = f"{form % zeros}.{ZONE}"
                known = dns.name.from_text(f"{form % ''}.{ZONE}".lstrip("."))
                for rrset in ask(site.port, name, "TXT").authority:
                    assert known.is_subdomain(rrset.name) or rrset.name[0][-1] in (0, 255), f"{name}: {rrset}"
                assert ask(resolver, name, "TXT").flags & dns.flags.AD, name
                assert "fully validated" in site.delv(name, "TXT"), name
    finally:
        site.stop()


def test_who_knows_compact_denials_gets_the_right_code(tmp_path):
    site = _site(tmp_path, "compact")
    try:
        site.start()
        assert _ask(site, "nobody").rcode() == dns.rcode.NXDOMAIN
        assert _ask(site, "nobody", flags=dns.flags.DO).rcode() == dns.rcode.NOERROR, "as its proof has it"
        known = _ask(site, "nobody", flags=dns.flags.DO | CO)
        assert known.rcode() == dns.rcode.NXDOMAIN and known.ednsflags & CO
        assert not _ask(site, "www", "TXT", flags=dns.flags.DO | CO).ednsflags & CO
        assert _ask(site, "nobody", "TYPE128", flags=dns.flags.DO).rcode() == dns.rcode.FORMERR
    finally:
        site.stop()


def test_what_is_more_than_can_be_signed_comes_over_tcp(tmp_path):
    """And nothing that was signed ahead waits for it."""
    site = _site(tmp_path, "compact", signed_denials="10/s")
    try:
        site.start()
        answers = [_ask(site, f"no-{i}", flags=dns.flags.DO) for i in range(100)]
        cut = [i for i, answer in enumerate(answers) if answer.flags & dns.flags.TC]
        assert len(cut) > 50 and not answers[0].flags & dns.flags.TC
        assert _ask(site, f"no-{cut[-1]}", flags=dns.flags.DO, tcp=True).authority, "there are as many again"
        assert dns.rcode.SERVFAIL in {_ask(site, f"so-{i}", flags=dns.flags.DO, tcp=True).rcode() for i in range(100)}
        assert _ask(site, "www", flags=dns.flags.DO).answer and _ask(site, "www", "TXT", flags=dns.flags.DO).authority
        assert _ask(site, "no-one").rcode() == dns.rcode.NXDOMAIN, "who wants no proof needs none"
        assert metric(site.gtm.config["admin"]["listen"], "meridian_gtm_denials_missing_total") >= len(cut)
    finally:
        site.stop()


def test_secondaries_could_not_sign_them(tmp_path):
    site = _site(tmp_path, "minimal")
    site.gtm.config["dns"]["zones"][0]["secondaries"] = [{"address": "192.0.2.53:53"}]
    site.gtm.write_config()
    assert "secondaries have no private key" in run_tool("meridian-gtm", "--check", site.gtm.path, status=78)
