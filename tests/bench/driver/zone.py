# SPDX-License-Identifier: Apache-2.0
"""The data that the name servers serve. tools/dns_load.c expects these answers:

    nN.example.test         the address 10.0.0.0 + N
    www.geo.example.test    192.0.2.1 for a client subnet in 0.0.0.0/1, and otherwise 198.51.100.1"""
import functools
import random
from pathlib import Path

from driver.process import run
from mmdb import write_mmdb

ZONE = "example.test"
GENERATE_KEY = ["ldns-keygen", "-a", "ECDSAP256SHA256", "-k", ZONE]
N_GEO_NETWORKS = 20_000
# Country: continent, latitude, longitude.
WEST = {"US": ("NA", 39.0, -98.0), "CA": ("NA", 56.0, -106.0), "MX": ("NA", 23.0, -102.0), "BR": ("SA", -10.0, -55.0)}
EAST = {"DE": ("EU", 51.0, 10.0), "FR": ("EU", 46.0, 2.0), "JP": ("AS", 36.0, 138.0), "IN": ("AS", 22.0, 79.0)}


@functools.cache
def zone_text(n_names: int, serial: int) -> str:
    """Names are relative, so that many zones can share the file."""
    return (f"$TTL 3600\n@ SOA ns1 hostmaster {serial} 7200 900 1209600 300\n@ NS ns1\nns1 A 127.0.0.1\n"
            + "".join(f"n{i} A 10.{i >> 16}.{i >> 8 & 255}.{i & 255}\n" for i in range(n_names))
            + f"marker TXT serial-{serial}\n")


@functools.cache
def signed_zone_text(directory: Path, n_names: int) -> str:
    """Signed with ECDSA P-256 and NSEC."""
    (directory / "zone").write_text(f"$ORIGIN {ZONE}.\n{zone_text(n_names, 1)}")
    run("ldns-signzone", "zone", run(*GENERATE_KEY, cwd=directory).strip(), cwd=directory, timeout_s=600)
    return (directory / "zone.signed").read_text()


@functools.cache
def geo_database(directory: Path) -> Path:
    """A synthetic MaxMind database. Random /24s make its tree deep, but each half of the address space has one answer."""
    countries: dict[str, dict[str, object]] = {
        code: {"continent": {"code": continent, "names": {"en": continent}}, "country": {"iso_code": code, "names": {"en": code}},
               "location": {"latitude": latitude, "longitude": longitude}}
        for code, (continent, latitude, longitude) in (WEST | EAST).items()}
    records, rng = {"0.0.0.0/1": countries["US"], "128.0.0.0/1": countries["DE"]}, random.Random(1)
    for _ in range(N_GEO_NETWORKS):
        first_octet = rng.randrange(1, 224)
        network = f"{first_octet}.{rng.randrange(256)}.{rng.randrange(256)}.0/24"
        records[network] = countries[rng.choice(list(WEST if first_octet < 128 else EAST))]
    write_mmdb(directory / "geo.mmdb", records)
    return directory / "geo.mmdb"
