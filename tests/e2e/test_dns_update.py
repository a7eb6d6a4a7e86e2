# SPDX-License-Identifier: Apache-2.0
"""Dynamic updates (RFC 2136) on one GTM: the protocol, the policy, the journal and the zone file."""
import json
import random
import re
import socket
import ssl
import subprocess

import dns.message
import dns.query
import dns.tsig
import dns.update
import pytest

from pki import Pki
from ports import free_port
from signed_site import ZONE
from update_site import FILE_SERIAL, STEERED, UpdateSite, error_text, full, missing, rcode, writers
from wait import until


@pytest.fixture
def site(tmp_path):
    with UpdateSite(tmp_path) as site:
        yield site


@pytest.fixture
def gtm(site):
    return site.start()[0]


@pytest.mark.parametrize("transport", [[], ["-v"]], ids=["udp", "tcp"])
def test_nsupdate_adds_and_deletes_records(gtm, transport):
    before = gtm.zone_file.read_text()
    done = gtm.nsupdate(f"prereq nxdomain {full('a.new')}\nupdate add {full('A.New')} 60 A 192.0.2.1\n"
                        f"update add {full('a.new')} 60 MX 5 {full('mail')}\n"
                        f"update delete {full('mail')} A 192.0.2.25\nsend", *transport)
    assert done.returncode == 0, done.stderr
    assert gtm.records("a.new") == ["192.0.2.1"] and gtm.records("mail") == ["192.0.2.26"]
    serial = gtm.serial()
    assert serial > FILE_SERIAL
    assert gtm.nsupdate(f"update delete {full('a.new')}\nsend", *transport).returncode == 0
    assert gtm.records("a.new", "MX") == [] and gtm.serial() == serial + 1
    assert gtm.zone_file.read_text() == before
    assert f"set {full('a.new').rstrip('.')}" in gtm.log()


@pytest.mark.parametrize("prerequisite, expected", [
    (f"yxdomain {full('none')}", "NXDOMAIN"), (f"nxdomain {full('mail')}", "YXDOMAIN"),
    (f"yxrrset {full('mail')} TXT", "NXRRSET"), (f"nxrrset {full('mail')} A", "YXRRSET"),
    (f"yxrrset {full('mail')} A 192.0.2.25", "NXRRSET"), (f"nxdomain {STEERED}", "YXDOMAIN")])
def test_a_failed_prerequisite_changes_nothing(gtm, prerequisite, expected):
    done = gtm.nsupdate(f"prereq {prerequisite}\nupdate add {full('new')} 60 A 192.0.2.1\nsend")
    assert done.returncode == 2 and expected in done.stdout + done.stderr
    assert gtm.records("new") == [] and gtm.serial() == FILE_SERIAL


def test_unauthorized_updates_change_nothing(site, gtm):
    assert rcode(gtm.try_add("new", "A", "192.0.2.1", key=None)) == "REFUSED"
    assert rcode(gtm.try_add("new", "A", "192.0.2.1", key="unlisted")) == "REFUSED"
    assert rcode(gtm.try_add("new", "TXT", "x", key="acme")) == "REFUSED"
    assert rcode(gtm.try_add("_acme-challenge.new", "A", "192.0.2.1", key="acme")) == "REFUSED"
    assert rcode(gtm.try_add("@", "NS", "ns.example.net.")) == "REFUSED"
    for key, error in [(dns.tsig.Key("admin", "AAAA"), dns.tsig.PeerBadSignature),
                       (dns.tsig.Key("unknown", "AAAA"), dns.tsig.PeerBadKey)]:
        message = dns.update.UpdateMessage(ZONE, keyring=key)
        message.add("new", 60, "A", "192.0.2.1")
        with pytest.raises(error):
            gtm.send(message)
    other = site.message(zone="example.net")
    other.add("new", 60, "A", "192.0.2.1")
    assert rcode(gtm.send(other)) == "NOTAUTH"
    partly = site.message()
    partly.add(full("new"), 60, "A", "192.0.2.1")
    partly.add("outside.example.net.", 60, "A", "192.0.2.1")
    assert rcode(gtm.send(partly)) == "NOTZONE"
    assert gtm.records("new") == [] and gtm.serial() == FILE_SERIAL
    assert rcode(gtm.try_add("_acme-challenge.new", "TXT", "x", key="acme")) == "NOERROR"
    for line in ('key="" .*REFUSED.*unsigned', "key=unlisted.*REFUSED.*update.allow", "key=admin.*NOTAUTH.*BADSIG",
                 "key=unknown.*NOTAUTH.*BADKEY", "key=admin.*rcode=NOTZONE"):
        assert re.search(f"update.refused .*{line}", gtm.log())
    assert [gtm.metric(f'meridian_gtm_updates_rejected_total{{reason="{reason}"}}')
            for reason in ("unsigned", "bad_key", "bad_signature", "bad_time", "not_allowed")] == [1, 1, 1, 0, 2]


def test_a_query_with_a_wrong_key_is_logged(gtm):
    query = dns.message.make_query(ZONE, "SOA")
    query.use_tsig(dns.tsig.Key("acme", "AAAA"))
    with pytest.raises(dns.tsig.PeerBadSignature):
        gtm.send(query)
    assert re.search("tsig.failed .*key=acme.*BADSIG", gtm.log())


def test_the_log_of_updates_truncates_client_addresses(site):
    site.gtms[0].config["log"] = {"truncate_addresses": True}
    gtm, = site.start()
    gtm.add("new", "A", "192.0.2.1")
    gtm.try_add("new", "A", "192.0.2.1", key=None)
    assert gtm.log().count("client=127.0.0.0") == 2


def test_updates_over_tls(site, tmp_path):
    authority, port = Pki(tmp_path / "ca"), free_port()
    site.gtms[0].config["dns"]["tls"] = {"listen": [f"127.0.0.1:{port}"], **authority.issue("gtm", "localhost")}
    gtm, = site.start()
    message = site.message()
    message.add(full("new"), 60, "A", "192.0.2.1")
    response = dns.query.tls(message, "127.0.0.1", port=port, timeout=20, server_hostname="localhost",
                             ssl_context=ssl.create_default_context(cafile=authority.ca))
    assert rcode(response) == "NOERROR" and gtm.records("new")


def test_a_malformed_update_gets_formerr(site, gtm):
    message = site.message(key=None)
    message.add("new", 60, "A", "192.0.2.1")
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(10)
        client.sendto(message.to_wire()[:-14], ("127.0.0.1", gtm.port))
        assert client.recv(512)[3] & 15 == 1
    assert gtm.serial() == FILE_SERIAL


def test_updates_are_off_unless_configured(site):
    del site.gtms[0].zone["update"]
    gtm, = site.start()
    assert rcode(gtm.try_add("new", "A", "192.0.2.1")) == "REFUSED"
    assert "add `update`" in gtm.ctl("record", "add", full("new"), "A", "192.0.2.1", status=1)
    assert "192.0.2.25" in gtm.ctl("record", "list", ZONE)


def test_a_steered_name_cannot_be_shadowed_or_deleted(site, gtm):
    for rdtype, data in [("A", "192.0.2.1"), ("CNAME", "example.net."), ("NS", "ns.example.net.")]:
        response = gtm.try_add("www", rdtype, data)
        assert rcode(response) == "REFUSED" and "steered" in error_text(response)
    deletion = site.message()
    deletion.delete(full("www"))
    assert rcode(gtm.send(deletion)) == "REFUSED"
    gtm.add("www", "TXT", "beside")
    assert gtm.records("www") == ["127.0.0.80"] and gtm.records("www", "TXT") == ['"beside"']


def test_pipelined_updates_keep_their_order(site, gtm):
    with socket.create_connection(("127.0.0.1", gtm.port), 20) as connection:
        messages = [site.message() for _ in range(200)]
        for i, message in enumerate(messages):
            message.replace(full("counter"), 60, "TXT", str(i))
            dns.query.send_tcp(connection, message)
        for message in messages:
            response, _ = dns.query.receive_tcp(connection, keyring=message.keyring, request_mac=message.mac)
            assert rcode(response) == "NOERROR"
    assert gtm.records("counter", "TXT") == ['"199"']


def test_kill_loses_no_acknowledged_update(gtm):
    chooser, names = random.Random(1), []
    for round_ in range(6):
        with writers([gtm], f"r{round_}") as acknowledged:
            n = chooser.randrange(1, 60)
            until(lambda n=n: len(acknowledged) >= n, "updates are acknowledged", pause_s=0.001)
            serial = gtm.serial()
            gtm.kill()
        names += acknowledged
        gtm.start()
        assert not missing(gtm, names) and gtm.serial() >= serial


def test_reloads_and_an_upgrade_lose_no_update_and_keep_the_serial_rising(site):
    gtm, = site.sign().start()
    serials = []
    with writers([gtm], "w") as acknowledged:
        for step in (gtm.reload, gtm.start, gtm.reload):
            n, old = len(acknowledged), gtm.process
            until(lambda n=n: len(acknowledged) > n + 20, "updates are acknowledged")
            serials.append(gtm.serial())
            step()
            until(lambda old=old: old is gtm.process or old.poll() is not None, "the old process has exited")
            serials.append(gtm.serial())
    until(lambda: not missing(gtm, acknowledged), "all updates are served")
    assert serials == sorted(serials)


def test_edits_of_the_zone_file_are_merged_with_updates(gtm):
    gtm.add("mail", "A", "192.0.2.27", ttl=300)
    gtm.delete("mail", "A", "192.0.2.25")
    gtm.add("both", "A", "192.0.2.1")
    serial = gtm.serial()
    gtm.write_zone("mail A 192.0.2.28\nboth CNAME mail\nfile TXT new\n", FILE_SERIAL + 1)
    warnings = gtm.check()
    assert "stored but not served" in warnings and "deleted or replaced" in warnings
    gtm.reload()
    assert gtm.records("mail") == ["192.0.2.26", "192.0.2.27", "192.0.2.28"]
    assert gtm.records("file", "TXT") == ['"new"'] and gtm.records("both", "CNAME") == [full("mail")]
    assert gtm.serial() == serial + 1
    assert "dynamic, not served" in gtm.ctl("record", "list", ZONE, "--dynamic")
    gtm.write_zone()
    gtm.reload()
    assert gtm.records("both") == ["192.0.2.1"]


def test_a_record_in_conflict_can_be_deleted(gtm):
    gtm.add("app", "A", "192.0.2.1")
    gtm.zone["steer"].append({"name": full("app"), "service": "web"})
    gtm.reload()
    assert gtm.records("app") == ["127.0.0.80"] and "stored but not served" in gtm.check()
    gtm.ctl("record", "delete", full("app"), "A")
    assert "stored but not served" not in gtm.check()


def test_dynamic_records_cannot_prevent_a_start(site, gtm):
    gtm.write_zone("_acme-challenge.shop 1 TXT acme\n")
    gtm.zone["acme"] = [{"hosts": [f"shop.{ZONE}"]}]
    gtm.zone["update"]["allow"].append({"key": "admin", "types": ["CDS"]})
    gtm.reload()
    gtm.add("shop", "NS", "ns.example.net.")
    gtm.add("long", "A", "192.0.2.1", ttl=10**7)
    gtm.add("@", "CDS", "1 13 2 " + "ab" * 32)
    gtm.stop()
    gtm.zone["update"]["allow"].pop()
    (site.folder / "keys").mkdir()
    gtm.zone["dnssec"] = {"keys": str(site.folder / "keys"), "policy": "csk"}
    gtm.start()
    gtm.add("long", "A", "192.0.2.2")
    gtm.ctl("record", "delete", ZONE, "CDS")
    assert gtm.records("long") == ["192.0.2.1", "192.0.2.2"]


def test_removing_update_warns_of_the_journal(gtm):
    gtm.add("new", "A", "192.0.2.1")
    del gtm.zone["update"]
    assert str(gtm.journal()) in gtm.check()


def test_a_deleted_journal_is_written_again(gtm):
    gtm.add("first", "A", "192.0.2.1")
    gtm.journal().unlink()
    gtm.reload()
    gtm.add("second", "A", "192.0.2.2")
    gtm.kill()
    gtm.start()
    assert gtm.records("first") and gtm.records("second") and gtm.says("update.journal_restored")


def test_a_damaged_journal_is_an_error(gtm):
    for i in range(5):
        gtm.add(f"n{i}", "A", "192.0.2.1")
    gtm.stop()
    content = bytearray(gtm.journal().read_bytes())
    content[len(content) // 2] ^= 1
    gtm.journal().write_bytes(content)
    assert str(gtm.journal()) in gtm.check(status=78)


def test_an_update_that_cannot_be_stored_is_not_served(site):
    gtm, = site.start()
    gtm.add("first", "A", "192.0.2.1")
    gtm.stop()
    gtm.log_path.unlink()
    limit = 20_000
    gtm.prefix = ["prlimit", f"--fsize={limit}", "env", "--ignore-signal=XFSZ"]
    gtm.start()
    message = site.message()
    for i in range(100):
        message.add(full("large"), 60, "TXT", f"{i:0250}")
    response = gtm.send(message)
    assert rcode(response) == "SERVFAIL" and "nothing was changed" in error_text(response)
    assert gtm.records("large", "TXT") == []
    gtm.ctl("record", "list", ZONE)  # a read does not clear the error
    assert "cannot store" in gtm.ctl("status") and gtm.metric("meridian_gtm_update_journal_up") == 0
    gtm.add("second", "A", "192.0.2.2")
    assert gtm.metric("meridian_gtm_update_journal_up") == 1
    gtm.kill()
    gtm.start()
    assert gtm.records("first") and gtm.records("second") and not gtm.records("large", "TXT")


def test_meridianctl_lists_adds_and_deletes(gtm):
    gtm.ctl("record", "add", full("txt"), "txt", 'v=spf1 "a" -all', "--ttl", "5m")
    gtm.ctl("record", "add", ZONE, "MX", "10", f"mail.{ZONE}")
    gtm.ctl("record", "add", ZONE, "CAA", '0 issue "ca.example.net"')
    gtm.ctl("record", "add", full("mail"), "A", "192.0.2.9", "--replace")
    assert gtm.records("txt", "TXT") == [r'"v=spf1 \"a\" -all"'] and gtm.records("mail") == ["192.0.2.9"]
    listed = json.loads(gtm.ctl("record", "list", ZONE, "--dynamic", "--json"))["records"]
    assert {(record["type"], record["ttl"], record["data"]) for record in listed if record["served"]} == {
        ("TXT", 300, r'"v=spf1 \"a\" -all"'), ("MX", 300, f"10 mail.{ZONE}."), ("A", 300, "192.0.2.9"),
        ("CAA", 300, '0 issue "ca.example.net"')}
    gtm.ctl("record", "delete", full("txt"), "TXT", 'v=spf1 "a" -all')
    assert gtm.records("txt", "TXT") == []
    serial = gtm.serial()
    for words, message in [(("delete", full("txt"), "TXT"), "txt"), (("add", "short", "A", "192.0.2.1"), "full name"),
                           (("add", full("x"), "A", "192.0.2"), "192.0.2"), (("add", full("x"), "AA", "1"), "record type"),
                           (("add", full("x"), "CNAME", "mail"), f"write mail.{ZONE}"),
                           (("add", full("x"), "HTTPS", "1", "@"), f"write {ZONE}"),
                           (("add", full("mail"), "CNAME", "x."), "CNAME"), (("add", STEERED, "A", "192.0.2.1"), "steered")]:
        assert message in gtm.ctl("record", *words, status=1)
    assert gtm.serial() == serial
    gtm.ctl("record", "add", full("null"), "MX", "0", ".")
    assert "warning" in gtm.ctl("record", "add", full("x"), "CNAME", "mail.@")
    assert "192.0.2.9" in (gtm.folder / "audit.log").read_text()


def test_the_admin_api_takes_json_and_audits_it(gtm):
    def call(method, body):
        done = subprocess.run(["curl", "-sS", "--unix-socket", gtm.admin.removeprefix("unix:"), "-X", method,
                               "-w", "%{http_code}", "-d", body, "http://localhost/records"],
                              capture_output=True, text=True, timeout=30, check=True)
        return int(done.stdout[-3:])

    record = {"name": full("api"), "type": "A", "data": ["192.0.2.1", "192.0.2.2"]}
    assert call("POST", json.dumps({**record, "ttl": 30})) == 200
    assert gtm.records("api") == record["data"]
    assert [call("DELETE", body) for body in ("[", "[]", json.dumps({**record, "data": []}),
                                              json.dumps({"name": full("api"), "type": "A", "value": "x"}))] == [400] * 4
    assert call("DELETE", json.dumps(record)) == 200 and gtm.records("api") == []
    audit = (gtm.folder / "audit.log").read_text().splitlines()
    assert sum("192.0.2.2" in line for line in audit) == 2
    assert call("POST", json.dumps({"data": "x" * 5000, "name": full("long"), "type": "TXT"})) == 200
    assert full("long") in (gtm.folder / "audit.log").read_text()


@pytest.mark.parametrize("change, message", [
    (lambda gtm: gtm.config.pop("state_directory"), "state_directory"),
    (lambda gtm: gtm.zone["update"]["allow"].append({"key": "absent"}), 'no key "absent"'),
    (lambda gtm: gtm.zone["update"]["allow"].append({"key": "acme", "names": ["host"]}), '"host"'),
    (lambda gtm: gtm.zone["update"]["allow"].append({"key": "acme", "types": ["TEXT"]}), "not a record type"),
    (lambda gtm: gtm.zone["update"].update(gtms=[{"name": "b", "address": "127.0.0.2"}]), "replication_key"),
    (lambda gtm: gtm.zone["update"].update(replication_key="admin"), "a key of their own"),
    (lambda gtm: gtm.zone.update(primaries=[{"address": "127.0.0.2"}]), "send updates there")])
def test_configuration_errors(site, change, message):
    change(site.gtms[0])
    assert message in site.gtms[0].check(status=78)
