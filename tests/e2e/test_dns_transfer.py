# SPDX-License-Identifier: Apache-2.0
"""Zones that other name servers have from us: NSD as a secondary, and whoever may not be one."""
import base64
import signal
import socket
import subprocess

import dns.message
import dns.opcode
import dns.query
import dns.rcode
import dns.tsig
import dns.tsigkeyring
import dns.update
import dns.xfr
import dns.zone
import pytest

from clients import dig
from name_site import TEXT, WWW, ZONE, NameSite
from nsd import KEY, Nsd, serial_at
from ports import free_port
from wait import until

SECRET = base64.b64encode(b"a secret of two name servers").decode()
ALGORITHMS = ["hmac-sha1", "hmac-sha224", "hmac-sha256", "hmac-sha384", "hmac-sha512"]


def _site(folder, notify_port: int, algorithm: str = "hmac-sha256") -> NameSite:
    (secret := folder / "secret").touch(mode=0o600)
    secret.write_text(SECRET[:8] + "\n" + SECRET[8:] + "\n")  # in lines, as openssl writes a long one
    site = NameSite(folder, keys=[{"name": KEY, "algorithm": algorithm, "secret": str(secret)}])
    site.gtm.config["dns"]["zones"][0]["secondaries"] = [{"address": f"127.0.0.1:{notify_port}", "key": KEY}]
    site.gtm.write_config()
    return site


def _xfr(site: NameSite, rdtype: str = "AXFR", **options) -> dns.zone.Zone:
    return dns.zone.from_xfr(dns.query.xfr("127.0.0.1", ZONE, rdtype, port=site.port, timeout=20, **options))


@pytest.mark.parametrize("algorithm", ALGORITHMS)
def test_nsd_has_the_zone_and_hears_of_changes(tmp_path, algorithm):
    nsd = Nsd(tmp_path, SECRET, algorithm)
    site = _site(tmp_path, nsd.port, algorithm)
    nsd.lines = [f"allow-notify: 127.0.0.1 {KEY}", f"request-xfr: 127.0.0.1@{site.port} {KEY}"]
    with nsd, site:
        until(lambda: serial_at(nsd.server) == 7, "NSD has the zone")
        assert "192.0.2.80" in dig(nsd.server, WWW).addresses
        (tmp_path / "zone").write_text(TEXT.replace("hostmaster 7", "hostmaster 8") + "new A 192.0.2.99\n")
        site.gtm.signal(signal.SIGHUP)
        until(lambda: serial_at(nsd.server) == 8, "NSD has heard of the change")
        assert "192.0.2.99" in dig(nsd.server, f"new.{ZONE}").addresses


@pytest.mark.parametrize("client", ["dig", "kdig"])
@pytest.mark.parametrize("algorithm", ALGORITHMS)
def test_the_clients_of_bind_and_knot_believe_each_kind_of_signature(tmp_path, algorithm, client):
    with _site(tmp_path, free_port(), algorithm) as site:
        said = subprocess.check_output([client, "@127.0.0.1", "-p", str(site.port), "-y", f"{algorithm}:{KEY}:{SECRET}", ZONE, "AXFR"],
                                       stderr=subprocess.STDOUT, text=True, timeout=30)
        assert "192.0.2.80" in said and "WARNING" not in said and "verif" not in said, said


def test_drill_gets_the_zone(tmp_path):
    with _site(tmp_path, free_port()) as site:
        assert "192.0.2.80" in subprocess.check_output(
            ["drill", "-p", str(site.port), "-y", f"{KEY}:{SECRET}:hmac-sha256", "@127.0.0.1", ZONE, "AXFR"], text=True, timeout=30)


def test_the_whole_zone_and_nothing_else_is_given(tmp_path):
    with _site(tmp_path, free_port()) as site:
        ring = dns.tsigkeyring.from_text({KEY: SECRET})
        got = _xfr(site, keyring=ring, keyname=KEY, keyalgorithm="hmac-sha256")
        expected = dns.zone.from_text(_spelled_out(), ZONE, relativize=True)
        assert got == expected
        assert site.metric("meridian_gtm_transfers_total") == 1
        assert f"zone.transfer zone={ZONE}. to=127.0.0.1:" in site.gtm.log()


def test_who_has_an_old_version_gets_what_has_changed(tmp_path):
    """Through two reloads, applied to the zone as it was by a client that checks each step (RFC 1995)."""
    with _site(tmp_path, free_port()) as site:
        zone = dns.zone.from_text(_spelled_out(), ZONE, relativize=True)
        for serial, extra in ((8, "new A 192.0.2.99\nn5 60 A 192.0.2.200\n"), (9, "new A 192.0.2.98\n")):
            text = TEXT.replace("hostmaster 7", f"hostmaster {serial}") + extra
            (tmp_path / "zone").write_text(text)
            site.gtm.signal(signal.SIGHUP)
            until(lambda: serial_at(site.server) == serial, "the new version is loaded")
        ring = dns.tsigkeyring.from_text({KEY: SECRET})
        query, serial = dns.xfr.make_query(zone, keyring=ring, keyname=KEY, keyalgorithm="hmac-sha256")
        assert serial == 7
        size = len(next(iter(dns.query.xfr("127.0.0.1", ZONE, "IXFR", port=site.port, serial=7, keyring=ring, keyname=KEY,
                                           keyalgorithm="hmac-sha256", timeout=20))).answer)
        assert size < 30, "not the whole zone"
        dns.query.inbound_xfr("127.0.0.1", zone, query, port=site.port, timeout=20)
        assert zone == _xfr(site, keyring=ring, keyname=KEY, keyalgorithm="hmac-sha256")
        assert zone.get_rdataset("new", "A")[0].address == "192.0.2.98"


def test_who_has_an_old_version_hears_that_a_name_is_steered(tmp_path):
    """It gets the name's fallback, which stands in no zone file."""
    with _site(tmp_path, free_port()) as site:
        zone = dns.zone.from_text(_spelled_out(), ZONE, relativize=True)
        (tmp_path / "zone").write_text(TEXT.replace("hostmaster 7", "hostmaster 8").replace("www  A    192.0.2.80\n", ""))
        site.gtm.config["dns"]["zones"][0]["steer"] = [{"name": WWW, "service": "web"}]
        site.gtm.config.update(regions=[{"name": "here", "static_addresses": ["192.0.2.1"]}], fallback={WWW: ["192.0.2.9"]})
        site.gtm.write_config()
        site.gtm.signal(signal.SIGHUP)
        until(lambda: serial_at(site.server) == 8, "the new version is loaded")
        ring = dns.tsigkeyring.from_text({KEY: SECRET})
        query, _ = dns.xfr.make_query(zone, keyring=ring, keyname=KEY, keyalgorithm="hmac-sha256")
        dns.query.inbound_xfr("127.0.0.1", zone, query, port=site.port, timeout=20)
        assert [rdata.address for rdata in zone.get_rdataset("www", "A")] == ["192.0.2.9"]


def test_ixfr_follows_a_fallback_that_changes_without_a_new_serial(tmp_path):
    ring = dns.tsigkeyring.from_text({KEY: SECRET})
    signed = {"keyring": ring, "keyname": KEY, "keyalgorithm": "hmac-sha256"}

    def fallback() -> str:
        return _xfr(site, **signed).find_rdataset("geo", "A")[0].address

    with _site(tmp_path, free_port()) as site:
        site.gtm.config["dns"]["zones"][0]["steer"] = [{"name": f"geo.{ZONE}", "service": "web"}]
        site.gtm.config["regions"] = [{"name": "here", "static_addresses": ["192.0.2.1"]}]
        for serial, address in (8, "192.0.2.8"), (9, "192.0.2.9"):
            site.gtm.config["fallback"] = {f"geo.{ZONE}": [address]}
            site.gtm.write_config()
            site.gtm.signal(signal.SIGHUP)
            until(lambda: serial_at(site.server) == serial and fallback() == address, "the fallback has changed")
            if address == "192.0.2.8":
                zone = _xfr(site, **signed)
        query, serial = dns.xfr.make_query(zone, **signed)
        assert serial == 8
        dns.query.inbound_xfr("127.0.0.1", zone, query, port=site.port, timeout=20)
        assert zone.get_rdataset("geo", "A")[0].address == "192.0.2.9"


def test_a_large_zone_comes_in_many_signed_messages(tmp_path):
    with _site(tmp_path, free_port()) as site:
        (tmp_path / "zone").write_text(TEXT + "$GENERATE 0-9999 host-$.of.a.large.zone A 192.0.2.1\n")
        site.gtm.signal(signal.SIGHUP)
        until(lambda: site.metric("meridian_config_reloads_total") == 1, "the large zone is loaded")
        ring = dns.tsigkeyring.from_text({KEY: SECRET})
        messages = list(dns.query.xfr("127.0.0.1", ZONE, "AXFR", port=site.port, keyring=ring, keyname=KEY,
                                      keyalgorithm="hmac-sha256", timeout=60))
        assert len(messages) > 3 and all(message.had_tsig for message in messages)
        assert sum(rrset.name.to_text().startswith("host-") for message in messages for rrset in message.answer) == 10000


def test_a_deaf_secondary_is_told_again_until_it_answers(tmp_path):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as secondary:
        secondary.bind(("127.0.0.1", 0))
        secondary.settimeout(30)
        ring = dns.tsigkeyring.from_text({KEY: SECRET})
        with _site(tmp_path, secondary.getsockname()[1]):
            first, _ = secondary.recvfrom(2000)
            again, whence = secondary.recvfrom(2000)
            notices = [dns.message.from_wire(data, keyring=ring) for data in (first, again)]
            assert notices[0].id == notices[1].id and all(notice.opcode() == dns.opcode.NOTIFY for notice in notices)
            secondary.sendto(dns.message.make_response(notices[1]).to_wire(), whence)
            secondary.settimeout(3)  # the next would come in two seconds
            with pytest.raises(TimeoutError):
                secondary.recvfrom(2000)


def test_strangers_get_nothing(tmp_path):
    with _site(tmp_path, free_port()) as site:
        with pytest.raises(dns.query.TransferError) as refused:
            _xfr(site)
        assert refused.value.rcode == dns.rcode.REFUSED
        wrong = dns.tsigkeyring.from_text({KEY: base64.b64encode(b"another").decode()})
        with pytest.raises(dns.tsig.PeerBadSignature):
            _xfr(site, keyring=wrong, keyname=KEY, keyalgorithm="hmac-sha256")
        assert site.metric("meridian_gtm_transfers_total") == 0


def test_who_has_the_newest_gets_the_soa_alone(tmp_path):
    with _site(tmp_path, free_port()) as site:
        ring = dns.tsigkeyring.from_text({KEY: SECRET})
        messages = list(dns.query.xfr("127.0.0.1", ZONE, "IXFR", port=site.port, serial=7, keyring=ring, keyname=KEY,
                                      keyalgorithm="hmac-sha256", timeout=20))
        assert sum(len(rrset) for message in messages for rrset in message.answer) == 1


def test_who_signs_an_update_can_check_that_it_is_refused(tmp_path):
    with _site(tmp_path, free_port()) as site:
        update = dns.update.UpdateMessage(ZONE, keyring=dns.tsigkeyring.from_text({KEY: SECRET}), keyname=KEY,
                                          keyalgorithm="hmac-sha256")
        update.add("new", 60, "A", "192.0.2.99")
        refusal = dns.query.udp(update, "127.0.0.1", port=site.port, timeout=10)
        assert refusal.rcode() == dns.rcode.REFUSED and refusal.had_tsig


def _spelled_out() -> str:
    lines = [line for line in TEXT.splitlines() if not line.startswith("$GENERATE")]
    lines += [f"n{i} A 192.0.2.{i}" for i in range(100)]
    lines += [f'big TXT "{i} 0123456789012345678901234567890123456789"' for i in range(60)]
    return "\n".join(lines) + "\n"
