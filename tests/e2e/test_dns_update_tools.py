# SPDX-License-Identifier: Apache-2.0
"""The updates and transfers of external-dns and octoDNS, in a zone that has steered names."""
import dns.query
import dns.rdatatype
import dns.tsig
import pytest

from signed_site import ZONE
from update_site import STEERED, UpdateSite, error_text, full, rcode

STEERED_ADDRESS, FALLBACK = "127.0.0.80", "127.0.0.81"
OWNER = '"heritage=external-dns,external-dns/owner=k8s"'


def configure(gtm) -> None:
    gtm.zone["steer"].append({"name": f"*.apps.{ZONE}", "service": "web"})
    gtm.zone["update"]["allow"].append({"key": "unlisted", "names": [f"*.apps.{ZONE}"]})
    gtm.zone["allow_transfer"] = [{"key": "admin"}]


@pytest.fixture(scope="module", params=["unsigned", "nsec", "nsec3"])
def gtm(request, tmp_path_factory):
    """The follower."""
    with UpdateSite(tmp_path_factory.mktemp("tools"), 2) as site:
        if request.param != "unsigned":
            site.sign(request.param)
        for each in site.gtms:
            configure(each)
            each.write_zone("flat ALIAS mail\nold.apps A 192.0.2.1\n")
            each.zone["secondaries"] = [{"address": "127.0.0.2", "key": "admin"}]
            each.zone["allow_transfer"] = [
                {"key": "admin", "fallback": False}, {"key": "admin", "clients": ["127.0.0.3"]}, {"key": "unlisted"},
                {"clients": ["127.0.0.4/31"]}, {"key": "admin", "clients": ["127.0.0.5"], "fallback": False}]
        yield site.start()[1]


def send(gtm, *lines: str, key: str = "admin") -> str:
    """A line is "+ NAME TYPE DATA" or "- NAME TYPE [DATA]". Returns the rcode and the error text."""
    message = gtm.site.message(key)
    for sign, name, *record in map(str.split, lines):
        if sign == "+":
            message.add(full(name), 60, *record)
        else:
            message.delete(full(name), *record)
    response = gtm.send(message)
    return f"{rcode(response)} {error_text(response)}".strip()


def listed(gtm, key: str = "admin", **options) -> set[str]:
    secret = dns.tsig.Key(key, gtm.site.secrets[key])
    messages = dns.query.xfr("127.0.0.1", ZONE, port=gtm.port, keyring={secret.name: secret}, keyname=secret.name,
                             lifetime=20, **options)
    return {f"{rrset.name} {dns.rdatatype.to_text(rrset.rdtype)} {record}" for message in messages
            for rrset in message.answer for record in rrset if dns.rdatatype.to_text(rrset.rdtype) not in ("RRSIG", "NSEC", "NSEC3")}


def test_a_host_and_its_ownership_record_come_and_go_in_separate_batches(gtm):
    assert send(gtm, "+ db.apps A 192.0.2.9", "+ other A 192.0.2.9") == "NOERROR"
    assert send(gtm, f"+ a-db.apps TXT {OWNER}", f"+ a-other TXT {OWNER}").startswith("NOERROR")
    for each in gtm.site.gtms:
        assert each.records("db.apps") == each.records("other") == ["192.0.2.9"]
        assert each.records("a-db.apps", "TXT") == [OWNER] and each.records("shop.apps") == [STEERED_ADDRESS]
    assert send(gtm, "- db.apps A 192.0.2.9") == send(gtm, f"- a-db.apps TXT {OWNER}") == "NOERROR"
    assert gtm.records("db.apps") == gtm.records("a-db.apps") == [STEERED_ADDRESS]


def test_a_host_is_not_taken_over_or_left_without_an_address(gtm):
    assert "`below_wildcard: hosts`" in send(gtm, "+ shop.apps A 192.0.2.9", key="unlisted")
    for line in ("+ shop.apps TXT x", "+ db.shop.apps A 192.0.2.9"):
        assert "`below_wildcard: any`" in send(gtm, line)
    assert gtm.records("shop.apps") == [STEERED_ADDRESS]


def test_an_accepted_update_warns_of_a_host_without_an_address(gtm):
    assert send(gtm, "+ x.y.old.apps TXT x") == "NOERROR"
    assert send(gtm, "- old.apps A", "- x.y.old.apps TXT") == "NOERROR"
    assert "has no address" in send(gtm, "+ x.y.old.apps TXT x")
    assert send(gtm, "+ old.apps A 192.0.2.1") == "NOERROR"
    assert "has no address" in send(gtm, "- old.apps A")


def test_the_deletion_of_a_fallback_address_does_not_fail_its_batch(gtm):
    deletion, addition = f"- www A {FALLBACK}", "+ unrelated A 192.0.2.9"
    for lines in ([deletion], [deletion, "+ www A 192.0.2.9"], ["- www A", addition], [f"- www A {STEERED_ADDRESS}", addition]):
        assert send(gtm, *lines).startswith("REFUSED")
    assert "`fallback: false`" in send(gtm, deletion, addition)
    assert gtm.records("unrelated") == ["192.0.2.9"] and gtm.records("www") == [STEERED_ADDRESS]
    assert f"www A {FALLBACK}" in listed(gtm, "unlisted")
    assert send(gtm, f"- *.apps A {STEERED_ADDRESS}", "+ other A 192.0.2.9").startswith("NOERROR")
    assert gtm.records("other") and f"*.apps A {STEERED_ADDRESS}" in listed(gtm, "unlisted")


def test_only_the_tool_gets_a_transfer_without_the_fallback(gtm):
    serial = gtm.serial()
    gtm.add("www", "TXT", "listed")
    records = listed(gtm)
    assert [record for record in records if record.startswith("www ")] == ['www TXT "listed"']
    assert listed(gtm, source="127.0.0.5") == listed(gtm, rdtype="IXFR", serial=serial) == records
    alias, = (record for record in records if record.startswith("flat TYPE65401"))
    addresses = {f"www A {FALLBACK}", f"*.apps A {STEERED_ADDRESS}", "flat A 192.0.2.25", "flat A 192.0.2.26"}
    for source in ("127.0.0.2", "127.0.0.3", "127.0.0.4"):
        assert listed(gtm, source=source) == records - {alias} | addresses
        assert f"www A {FALLBACK}" in listed(gtm, source=source, rdtype="IXFR", serial=1)


def test_reloads_keep_the_records_and_the_ixfr_of_secondaries(tmp_path):
    with UpdateSite(tmp_path) as site:
        gtm, = site.gtms
        configure(gtm)
        gtm.zone["allow_transfer"].append({"key": "unlisted", "fallback": False})
        gtm.zone["update"]["allow"][-1]["below_wildcard"] = "hosts"
        assert send(gtm.start(), "+ db.apps A 192.0.2.9", key="unlisted") == "NOERROR"
        serial = gtm.serial()
        gtm.zone["steer"].append({"name": f"db.apps.{ZONE}", "service": "web"})
        gtm.config["fallback"] = {STEERED: ["127.0.0.82"], f"db.apps.{ZONE}": ["192.0.2.9"]}
        gtm.reload()
        assert {f"www A {FALLBACK}", "www A 127.0.0.82"} < listed(gtm, rdtype="IXFR", serial=serial)
        assert "www A 127.0.0.82" not in listed(gtm, "unlisted", rdtype="IXFR", serial=serial)
        assert send(gtm, "- db.apps A 192.0.2.9", "+ other TXT x").startswith("NOERROR")
        del gtm.zone["steer"][-1], gtm.config["fallback"], gtm.zone["update"]["allow"][-1]
        gtm.reload()
        assert gtm.records("db.apps") == ["192.0.2.9"]


def test_check_names_the_settings_until_they_are_chosen(tmp_path):
    gtm, = UpdateSite(tmp_path).gtms
    configure(gtm)
    text = gtm.check()
    assert text.count("`below_wildcard`") == 1
    gtm.zone["update"]["allow"][-1]["below_wildcard"] = "none"
    text = gtm.check()
    assert "`below_wildcard`" not in text
    del gtm.zone["steer"], gtm.config["fallback"]
    text = gtm.check()
    assert "`below_wildcard` has no effect" in text
