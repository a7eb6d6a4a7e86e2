# SPDX-License-Identifier: Apache-2.0
"""No record that the GTM accepts stops a BIND secondary. RDATA_SEED and RDATA_SCALE select a longer comparison."""
import hmac
import os
import signal
import socket
import struct
import time
from base64 import b64decode

import dns.message
import dns.name
import dns.query
import pytest

import rdata_mutations
from ports import free_port
from signed_site import ZONE
from update_site import UpdateSite, error_text, full, rcode
from wait import until
from zone_peers import transfer

SEED, SCALE = int(os.environ.get("RDATA_SEED", "1")), int(os.environ.get("RDATA_SCALE", "1"))
NOT_UPDATED = {24, 46, 47, 50, 51}  # SIG, and the signer's types
BAD_NAPTR = '10 10 "u" "E2U+sip" "!^.*$!sip:a@a.test" .'


class Named:
    def __init__(self, site: UpdateSite):
        self.site, self.port, self.gtm = site, free_port(), site.gtms[0]
        self.gtm.zone["secondaries"] = [{"address": f"127.0.0.1:{self.port}"}]
        (site.folder / "named.conf").write_text(f"""controls {{}};
            options {{ directory "{site.folder}"; pid-file none; session-keyfile none; recursion no; notify no;
                listen-on port {self.port} {{ 127.0.0.1; }}; listen-on-v6 {{ none; }}; dnssec-validation no;
                allow-transfer {{ any; }}; min-refresh-time 1; max-refresh-time 1; min-retry-time 1; max-retry-time 1; }};
            zone {ZONE} {{ type secondary; file "saved"; primaries {{ 127.0.0.1 port {self.gtm.port}; }}; }};""")

    def start(self, serial: int | None = None) -> None:
        self.site.run("named", "-g", "-n1", "-c", self.site.folder / "named.conf")
        self.follows(serial)

    def follows(self, serial: int | None = None) -> None:
        query = dns.message.make_query(ZONE, "SOA")
        until(lambda: [soa[0].serial for soa in dns.query.tcp(query, "127.0.0.1", 30, self.port).answer] == [serial or self.gtm.serial()],
              "named has the GTM's serial", 60)

    def stop(self) -> None:
        until((self.site.folder / "saved").exists, "named has saved the zone")
        self.site.others[-1].terminate()
        assert self.site.others[-1].wait(60) == 0


@pytest.fixture
def site(tmp_path):
    with UpdateSite(tmp_path) as made:
        yield made


def accepted(gtm, records: list[tuple[str, int, bytes]]) -> list[bool]:
    """Adds each record with an update of its own. dnspython is too slow, and rejects some of the data."""
    zone, secret = dns.name.from_text(ZONE).to_wire(), b64decode(gtm.site.secrets["admin"])
    key, results = b"\5admin\0", []
    with socket.create_connection(("127.0.0.1", gtm.port), 60) as conn, conn.makefile("rb") as stream:
        for start in range(0, len(records), 100):
            batch = b""
            for label, rtype, data in records[start:start + 100]:
                owner = (bytes([len(label)]) + label.encode() if label else b"") + zone
                body = zone + b"\0\6\0\1" + owner + struct.pack("!HHIH", rtype, 1, 60, len(data)) + data
                head, timers = struct.pack("!5H", 0, 5 << 11, 1, 0, 1), b"\x0bhmac-sha256\0" + struct.pack("!xxIH", int(time.time()), 300)
                mac = hmac.digest(secret, head + b"\0\0" + body + key + struct.pack("!HI", 255, 0) + timers + bytes(4), "sha256")
                tsig = timers + b"\0\x20" + mac + bytes(6)
                message = head + b"\0\1" + body + key + struct.pack("!HHIH", 250, 255, 0, len(tsig)) + tsig
                batch += struct.pack("!H", len(message)) + message
            conn.sendall(batch)
            results += [stream.read(int.from_bytes(stream.read(2), "big"))[3] & 15 for _ in records[start:start + 100]]
    assert set(results) <= {0, 1, 5}  # NOERROR, FORMERR, REFUSED
    return [result == 0 for result in results]


def test_bind_accepts_every_record_that_an_update_adds(site, monkeypatch):
    monkeypatch.setattr("zone_peers.FOLDED", ())  # keeps the exact bytes
    site.gtms[0].zone["update"]["allow"].append({"key": "admin", "types": ["NS", "SOA", "DNSKEY", "CDS", "CDNSKEY"]})
    named = Named(site)
    gtm, = site.start()
    named.start()
    valid = [sample for sample in rdata_mutations.valid(SEED, 2 * SCALE, site.folder) if sample[0] not in NOT_UPDATED]
    results = accepted(gtm, [(f"v{i}", *sample) for i, sample in enumerate(valid)])
    assert [sample for sample, is_accepted in zip(valid, results) if not is_accepted] == []
    named.follows()

    mutated = rdata_mutations.mutations(SEED, valid, 20)
    results = accepted(gtm, [(f"m{i}", *sample) for i, sample in enumerate(mutated)])
    assert len(results) / 5 < sum(results) < len(results) * 4 / 5
    # Every type at the apex, at a wildcard, and twice at one name.
    accepted(gtm, [(label, rtype, data) for rtype, data in valid if rtype != 39 for label in ("", "*", f"t{rtype}")])
    assert accepted(gtm, [("large", 16, bytes(59988)), ("larger", 16, bytes(59989))]) == [True, False]
    served, serial, known_bad = transfer(gtm.port, ZONE), gtm.serial(), (19, b"\1x")
    samples = sorted({(record.type, bytes.fromhex(record.data)) for record in served if record.type != 6})
    assert rdata_mutations.rejected_by_bind([*samples, known_bad], site.folder) == [known_bad]
    assert "BIND" not in gtm.check()
    named.follows()

    named.stop()
    for path in site.folder.glob("saved*"):
        path.unlink()
    named.start()  # by AXFR
    named.stop()
    gtm.stop()
    named.start(serial)  # from its saved copy
    assert transfer(named.port, ZONE) == served


@pytest.mark.parametrize("denial, n_types", [(None, 100), ("nsec", 49)])
def test_updates_stay_within_the_default_limits_of_bind(site, denial, n_types):
    named = Named(site.sign(denial) if denial else site)
    gtm, = site.start()
    named.start()
    assert sum(accepted(gtm, [("many", 1, bytes([192, 0, 2, i])) for i in range(101)])) == 100
    assert "max_records_per_type" in error_text(gtm.try_add("many", "A", "192.0.2.200"))
    assert sum(accepted(gtm, [("types", 1024 + i, b"") for i in range(101)])) == n_types
    assert not all(accepted(gtm, [(label, 1024 + i, b"") for label in ("", "www") for i in range(101)]))
    assert accepted(gtm, [("one", 261, b"\1a"), ("one", 261, b"\1b"), ("sig", 24, b"\0\1" + bytes(18))]) == [True, False, False]
    assert "regexp" in gtm.ctl("record", "add", full("sip"), "NAPTR", BAD_NAPTR, status=1)
    assert "digits" in gtm.ctl("record", "add", full("sip"), "X25", r"\# 2 0178", status=1)
    named.follows()


def test_large_rrsets_work_without_secondaries_or_with_a_higher_limit(site):
    gtm, = site.start()
    assert all(accepted(gtm, [("old", 1, bytes([192, 0, 2, i])) for i in range(150)]))
    assert "BIND" not in gtm.check()
    gtm.zone["allow_transfer"] = [{"key": "admin"}]
    assert f"old.{ZONE}. A has 150 records" in gtm.check()
    gtm.reload()
    gtm.add("old", "A", "192.0.2.200")
    gtm.zone["max_records_per_type"] = 200
    assert "BIND" not in gtm.check()
    gtm.reload()
    assert sum(accepted(gtm, [("new", 1, bytes([192, 0, 2, i])) for i in range(201)])) == 200


def test_a_zone_file_with_invalid_records_starts_but_gains_no_more(site):
    lines = [f"sip NAPTR {BAD_NAPTR}", r"a6 A6 \# 1 81", "doh SVCB 1 . dohpath=/q", "short DS 1 13 2 abcd", "*.any NS ns1",
             "stray SOA a b 1 2 3 4 5", f"host NSEC3 1 0 0 - {0:032} A", f"{0:032} NSEC3 1 0 0 - 00000000 A", "bare NSEC next",
             "zero RRSIG TYPE0 13 3 60 2 1 1 @ AQID", "oid DNSKEY 256 3 254 AQID", "two RESINFO a\n RESINFO b",
             "huge NULL \\# 64900 " + "00" * 64900]
    gtm, = site.gtms
    gtm.write_zone("\n".join(lines) + "\n$GENERATE 1024-1124 types TYPE$ \\# 0\n")
    without_secondaries = gtm.check()
    named = Named(site)
    report = gtm.check()
    for name, *_ in map(str.split, lines):
        assert f"warning: {full(name)} " in without_secondaries
        assert f"warning: {full(name)} " in report
    assert f"types.{ZONE}. has 101 types" in report

    gtm.write_zone(lines[0] + "\n")
    assert gtm.start().records("sip", "NAPTR")
    gtm.reload()
    gtm.write_zone(f"{lines[0]}\n{lines[1]}\n", serial=101)
    gtm.signal(signal.SIGHUP)
    until(lambda: gtm.says("config.kept"), "the reload is refused")
    gtm.ctl("record", "delete", full("sip"), "NAPTR", BAD_NAPTR)
    assert rcode(gtm.try_add("sip", "NAPTR", BAD_NAPTR)) == "FORMERR"
    named.start()
