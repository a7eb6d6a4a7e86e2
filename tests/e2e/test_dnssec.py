# SPDX-License-Identifier: Apache-2.0
"""Zones that we sign, as validating clients see them: each answer and each denial is proved."""
import pathlib
import random
import subprocess

import dns.dnssec
import dns.flags
import dns.rcode
import pytest

from clients import dig
from cluster import CLIENTS
from program import run_tool
from signed_site import ZONE, SignedSite, ask, make_key
from wait import until

KEYS = {
    "one-ecdsa-nsec": ("nsec", [("ECDSAP256SHA256", "-k")]),
    "two-ed25519-nsec3": ("nsec3", [("ED25519", "-k"), ("ED25519",)]),
    "one-ecdsa-minimal": ("minimal", [("ECDSAP256SHA256", "-k")]),
    "two-ed25519-compact": ("compact", [("ED25519", "-k"), ("ED25519",)]),
}
QUESTIONS = ["@ DNSKEY", "www A", "www TXT", "x.y.no A", "empty A", "x.y.wild A", "tostar A", "plain DS", "a.old A"]
TYPES = ["A", "AAAA", "TXT", "MX", "CNAME", "SRV", "DS", "NS", "SOA", "HTTPS", "TYPE65280", "NSEC3PARAM"]
LABELS = ["x", "www", "0", "zzz", "_tcp", "a-b"]


@pytest.fixture(scope="module", params=KEYS)
def site(request, tmp_path_factory):
    denial, keys = KEYS[request.param]
    site = SignedSite(tmp_path_factory.mktemp("signed"), denial, keys)
    try:
        yield site.start()
    finally:
        site.stop()


def _full(name: str) -> str:
    return ZONE if name == "@" else f"{name}.{ZONE}"


def test_delv_validates_each_kind_of_answer(site):
    for question in QUESTIONS:
        name, rdtype = question.split()
        assert "fully validated" in (said := site.delv(_full(name), rdtype)), f"{question}: {said}"


def test_another_key_validates_nothing(site, tmp_path):
    other = make_key(tmp_path, "ED25519", "-k")
    assert "fully validated" not in site.delv(_full("www"), "A", other)


def _questions(rng: random.Random, site: SignedSite) -> list[tuple[str, str]]:
    """Names of the zone, above them and below them; not below a cut, nor the zone's own DS, where others would have to
    answer, and no CNAME below the DNAME, which unbound follows."""
    names = {"@"}
    for line in site.zone.read_text().splitlines()[2:]:
        labels = line.split()[0].lower().split(".")
        names.update(".".join(labels[at:]) for at in range(len(labels)))
    asked = []
    while len(asked) < 150:
        name = rng.choice(sorted(names))
        for _ in range(rng.choice([0, 0, 1, 1, 2])):
            name = rng.choice(LABELS) + ("" if name == "@" else f".{name}")
        rdtype, top = rng.choice(TYPES), name.split(".")[-1]
        if top not in ("child", "plain") and (top, rdtype) not in (("old", "CNAME"), ("@", "DS")):
            asked.append((_full(name), rdtype))
    return asked


def test_a_validating_resolver_believes_all(site):
    resolver = site.resolver()
    for name, rdtype in _questions(random.Random(7), site):
        ours, believed = ask(site.port, name, rdtype), ask(resolver, name, rdtype)
        assert believed.rcode() == ours.rcode() and believed.flags & dns.flags.AD, f"{name} {rdtype}\n{ours}\n{believed}"


def test_the_parents_ds_is_shown_and_published(site):
    expected = site.keys[0].with_suffix(".ds").read_text().split()[3:]
    said = run_tool("meridianctl", "dnssec", "--admin", site.gtm.config["admin"]["listen"])
    assert f"{ZONE}. IN DS {' '.join(expected)}" in said and said.count(" IN DS ") == 1
    published = ask(site.port, ZONE, "CDS").answer[0]
    assert [rdata.to_text() for rdata in published] == [" ".join(expected)]


def test_who_does_not_ask_for_signatures_gets_none(site):
    for name in ("www", "no", "x.plain"):
        answer = dig(site.server, _full(name)).text
        assert "RRSIG" not in answer and "NSEC" not in answer


def test_a_reload_signs_what_is_new(site):
    site.zone.write_text(site.zone.read_text() + "fresh A 192.0.2.99\n")
    site.gtm.signal(1)
    until(lambda: ask(site.port, _full("fresh"), "A").answer, "the new name is there")
    assert "fully validated" in site.delv(_full("fresh"), "A")
    assert "fully validated" in site.delv(_full("freshness"), "A")


def _reload(site: SignedSite, tags: set[int]) -> None:
    """Until the zone has just these keys."""
    site.gtm.signal(1)
    until(lambda: {dns.dnssec.key_id(key) for key in ask(site.port, ZONE, "DNSKEY").answer[0]} == tags,
          f"the keys are {tags}")


def _tag(key: pathlib.Path) -> int:
    return int(key.stem.split("+")[2])


def test_keys_are_changed_without_a_gap(tmp_path):
    """RFC 6781 4.1: as docs/guides/dns/dnssec.md has it, for a key that signs keys and one that signs data."""
    site = SignedSite(tmp_path, "nsec", [("ED25519", "-k"), ("ED25519",)], dnskey_ttl="1s", propagation_delay="0s")
    first, data = site.keys
    try:
        site.start()
        second = make_key(first.parent, "ED25519", "-k")
        new_data = make_key(first.parent, "ED25519")
        hidden = new_data.with_suffix(".private").rename(tmp_path / "hidden")
        _reload(site, set(map(_tag, (first, data, second, new_data))))
        for anchor in (first, second):
            assert "fully validated" in site.delv(_full("www"), "A", anchor)
        assert site.signer(_full("www")) == _tag(data), "a key without its secret signs nothing"
        hidden.rename(new_data.with_suffix(".private"))
        data.with_suffix(".private").unlink()
        old = first.rename(tmp_path / "old.key")
        _reload(site, set(map(_tag, (data, second, new_data))))
        assert "fully validated" in site.delv(_full("www"), "A", second)
        assert "fully validated" not in site.delv(_full("www"), "A", old)
        until(lambda: site.signer(_full("www")) == _tag(new_data), "the new key signs as soon as all can know it")
    finally:
        site.stop()


def _believed(resolver: int, name: str, rdtype: str, subnet: str) -> set[str]:
    answer = ask(resolver, name, rdtype, subnet)
    assert answer.rcode() == dns.rcode.NOERROR and answer.flags & dns.flags.AD, f"{name} {rdtype} {subnet}\n{answer}"
    return {rdata.address for rrset in answer.answer if rrset.rdtype in (1, 28) for rdata in rrset}


@pytest.mark.parametrize("denial", ["nsec", "nsec3", "minimal", "compact"])
@pytest.mark.parametrize("name", ["geo", "*.geo"])
def test_each_region_has_an_answer_that_is_signed(tmp_path, denial, name):
    regions = {"eu-west": ["192.0.2.1", "192.0.2.2", "192.0.2.3"], "us-east": ["198.51.100.1", "198.51.100.2"]}
    site = SignedSite(tmp_path, denial, [("ECDSAP256SHA256", "-k")]).steer(_full(name), regions, answers=2)
    asked = _full(name.replace("*", "any"))
    try:
        resolver = site.start().resolver()
        for region, addresses in regions.items():
            assert len(got := _believed(resolver, asked, "A", CLIENTS[region].split("/")[0])) == 2 and got <= set(addresses)
            assert not _believed(resolver, asked, "AAAA", CLIENTS[region].split("/")[0])
            assert not _believed(resolver, asked, "TXT", CLIENTS[region].split("/")[0])
        assert "fully validated" in site.delv(asked, "HTTPS")
        regions["us-east"].append("2001:db8::1")
        site.steer(_full(name), regions).gtm.signal(1)
        until(lambda: ask(site.port, asked, "AAAA").answer, "the new address is there")
        assert "fully validated" in site.delv(asked, "AAAA"), "for all, also where the region has none"
    finally:
        site.stop()


def test_signatures_are_made_anew_before_they_end(tmp_path):
    site = SignedSite(tmp_path, "nsec", [("ED25519", "-k")], validity="10s").steer(_full("geo"), {"eu-west": ["192.0.2.1"]})
    try:
        site.start()
        first = {name: site.signature_ends(name) for name in (ZONE, _full("www"), _full("mail"), _full("geo"))}
        until(lambda: all(site.signature_ends(name) > ends + 2 for name, ends in first.items()), "all are renewed")
        assert "fully validated" in site.delv(_full("www"), "A") and "fully validated" in site.delv(_full("no"), "A")
        assert site.gtm.stop() == 0
    finally:
        site.stop()


def test_keys_follow_the_times_that_bind_gives_them(tmp_path):
    """dnssec-keygen -P -A -I -D: a key that waits, one that signs, one that is out."""
    site = SignedSite(tmp_path, "nsec", [("ED25519", "-k")])
    folder = site.keys[0].parent
    times = {"waits": ["-P", "now-1mo", "-A", "now+1mo"], "signs": ["-P", "now-1mo", "-A", "now-1d"],
             "gone": ["-P", "now-2mo", "-A", "now-2mo", "-I", "now-1mo", "-D", "now-1d"], "comes": ["-P", "now+1d", "-A", "now+2d"]}
    tags = {}
    for name, options in times.items():
        done = subprocess.run(["dnssec-keygen", "-q", "-a", "ED25519", "-K", folder, *options, ZONE], check=True, capture_output=True, text=True)
        tags[name] = int(done.stdout.strip().split("+")[2])
    try:
        site.start()
        assert {dns.dnssec.key_id(key) for key in ask(site.port, ZONE, "DNSKEY").answer[0]} == {_tag(site.keys[0]), tags["waits"], tags["signs"]}
        assert site.signer(_full("www")) == tags["signs"] and "fully validated" in site.delv(_full("www"), "A")
    finally:
        site.stop()


def test_a_missing_key_is_told_before_anything_starts(tmp_path):
    site = SignedSite(tmp_path, "nsec", [("ED25519", "-k")])
    for file in (tmp_path / "keys").glob("*.private"):
        file.unlink()
    said = run_tool("meridian-gtm", "--check", site.gtm.path, status=78)
    assert "expected a key that can sign" in said and str(tmp_path / "keys") in said
