# SPDX-License-Identifier: Apache-2.0
"""Differential test: a zone file yields the same records as in BIND, Knot and NSD.

MERIDIAN_ZONE_SEED selects other records."""
import collections
import os
import pathlib

import pytest

import zone_peers
import zone_spellings
from ports import free_port
from program import Program
from zone_peers import ZONE, load_entries

SEED = int(os.environ.get("MERIDIAN_ZONE_SEED", "1"))
PEERS = [zone_peers.bind, zone_peers.knot, zone_peers.nsd]


def meridian(path: pathlib.Path) -> set[zone_peers.Record]:
    port = free_port()
    zone = {"name": ZONE, "file": str(path), "secondaries": [{"address": f"127.0.0.1:{free_port()}"}]}
    gtm = Program("gtm", "meridian-gtm", {"node": {"name": "gtm", "region": "here"},
                                          "dns": {"listen": [f"127.0.0.1:{port}"], "workers": 1, "zones": [zone]}}, path.parent)
    gtm.start()
    try:
        return zone_peers.transfer(port)
    finally:
        gtm.shut_down()


def test_every_type_in_every_spelling_yields_the_records_of_the_peers(tmp_path):
    seeded = zone_spellings.entries(SEED, per_type=12)
    entries = {key: text for key, (_, text) in seeded.items()}
    peers = [load_entries(peer, entries, tmp_path / peer.__name__) for peer in PEERS]
    ours = load_entries(meridian, entries, tmp_path / "meridian")
    compared, n_agreed, differences = set(), 0, []
    for key, (rtype, text) in seeded.items():
        votes = collections.Counter(peer[key] for peer in peers if peer.get(key))
        if not votes:
            continue
        most = max(votes.values())
        compared.add(rtype)
        n_agreed += most > 1
        if votes[ours[key]] < most:
            differences.append(f"{text}\n  Meridian: {set(ours[key])}\n  peers: {dict(votes)}")
    assert not differences, f"seed {SEED}:\n" + "\n".join(differences[:20])
    # A peer that refuses everything, or a broken generator, must not make the test pass.
    assert compared >= set(zone_spellings.TYPES) - {"DSYNC", "HHIT", "BRID", "RESINFO", "WALLET"}  # need a recent BIND
    print(f"{len(entries)} records, {n_agreed} on which two peers agree; loaded by each peer: {[len(peer) for peer in peers]}")
    assert n_agreed > len(entries) // 2
    assert all(len(peer) > len(entries) // 3 for peer in peers)


SOA = "SOA ns.example.net. admin.example.net. ( 4294967295 1h 10M 2w1d 900 )\n NS ns.example.net.\n"
FILES = {
    "generate": f"$TTL 1h\n@ {SOA}" + r"""
$GENERATE 1-2 a$ CNAME "a$.example.net."
$GENERATE 1-2 b$ 60 IN MX "$ mail${+1,3}"
$GENERATE 1-5/2 c$ IN 70 SRV "0 0 ${8000} ."
$GENERATE 1-2 d$ TXT "word$"
$GENERATE 1-2 e$ TXT "\"one $\" \$ $$ \\$"
$GENERATE 9-17 ${0,3,n}.f${-1,2,x} PTR ${0,4,N}g${0,0,o}
$GENERATE 1-2 outside$.example.net. A 192.0.2.$
mail A 192.0.2.25
$GENERATE 1-2 h$ A 192.0.2.$
     AAAA 2001:db8::25
""",
    "soa_minimum": f"@ IN {SOA}a 60 A 192.0.2.1\nb A 192.0.2.2\n$TTL 5\nc A 192.0.2.3\n",
    "previous_ttl": f"@ 50 IN {SOA}a 60 A 192.0.2.1\nb A 192.0.2.2\n",
    "directives": f"$ttl 60\n\"@\" {SOA}" + r"""
ns.example.net. A 192.0.2.53
$origin sub
@ TXT "a""b"c
$INCLUDE "included" deeper
 A 192.0.2.1
x 2147483648 CNAME cdn.example.net.
x 2147483648 CNAME CDN.example.net.
y MX 1 a
y MX 1 A
y TXT a
y TXT A
""".replace("\n", "\r\n"),
}


@pytest.mark.parametrize("name", FILES)
def test_directives_and_default_ttls_work_as_in_bind(tmp_path, name):
    (tmp_path / "included").write_text("$TTL 70\na A 192.0.2.2\n$ORIGIN other\nb PTR @")
    (path := tmp_path / "zone").write_text(FILES[name])
    assert meridian(path) == zone_peers.bind(path)
