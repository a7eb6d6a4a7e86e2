# SPDX-License-Identifier: Apache-2.0
"""Valid RDATA of every type that BIND knows, seeded mutations of it, and BIND's verdict on them."""
import pathlib
import random
import re
import struct
import subprocess

import zone_peers
import zone_spellings

Sample = tuple[int, bytes]  # type and RDATA

MORE = r"""
A6 0 2001:db8::1
A6 65 ::1:2 prefix.example.
A6 128 prefix.example.
ATMA +3584001234567
KEY 49152 3 8
KEY 256 3 253 AWEAAQI=
DNSKEY 256 3 254 BQYDKoZIAQI=
ZONEMD 1 1 240 000102030405060708090a0b
SVCB 1 doh.example. alpn=h2 dohpath=/dns-query{?dns}
HTTPS 1 . mandatory=alpn alpn=h3 dohpath=/%41\195\164/{a:12}{?b*,dns}
NAPTR 1 1 u E2U+sip "!^.*$!sip:info@example.com!" .
NAPTR 1 1 u E2U+sip "!^\\+?(44|1)([0-9]{2,10})$!sip:\\2@\\1.example!i" .
NAPTR 1 1 "" "" "/urn:cid:.+@([^\\.]+\\.)([-a-z[:digit:]_.-]*)\\/$/\\2/" .
UINFO \# 1 00
UID \# 1 00
GID \# 1 00
UNSPEC \# 1 00
TYPE65533 \# 17 0000000100000002000000030101030d01
TYPE65534 \# 5 0d00010000
""".strip().splitlines()
REGEX_TOKENS = r"a z 0 . ^ $ * + ? | ( ) () (a) [ [ ] ] [^ - - a-z { } {1} {2,} {2,1} {256} , \ \1 \2 [:digit:] [:x:] [.a.] [=a=] [. !".split()
TEMPLATE_TOKENS = [*b"{ } {? {dns} dns dns , a _ . * :1 :0 :10000 % %4 %41 + = /".split(), b"\0", b"\xc3\xa4", b"\xc0\x80", b"\xed\xa0\x80"]
BOUNDARIES = [0, 1, 2, 3, 4, 7, 32, 63, 64, 127, 128, 192, 253, 254, 255]


def valid(seed: int, per_type: int, folder: pathlib.Path) -> list[Sample]:
    entries = {key: text for key, (_, text) in zone_spellings.entries(seed, per_type).items()}
    more = {f"more{i}": f"more{i} {text}" for i, text in enumerate(MORE)}
    loaded = zone_peers.load_entries(zone_peers.bind, entries | more, folder)
    assert more.keys() <= loaded.keys()
    samples = {(record.type, bytes.fromhex(record.data)) for records in loaded.values() for record in records}
    return sorted(samples | {(3, b"\1a\0"), (4, b"\1a\0")})  # BIND refuses MD and MF only as a primary


def mutate(rng: random.Random, data: bytes) -> bytes:
    for _ in range(rng.choice([1, 1, 2, 3])):
        at = rng.randint(0, rng.choice([len(data), min(len(data), 6)]))
        new = rng.choice([bytes([rng.choice(BOUNDARIES)]), bytes([rng.choice(BOUNDARIES)]), rng.randbytes(1), b"\xc0\x0c"])
        head, replaced = data[:at], data[:at] + new + data[at + len(new):]
        data = rng.choice([replaced, replaced, replaced, head, head + new, data + new, head + new + data[at:], head + data[at + 1:]])
    return data


def patterns(rng: random.Random) -> list[Sample]:
    regex = rng.choice(["%s", "[%s]", "(a%s)"]) % "".join(rng.choices(REGEX_TOKENS, k=rng.randint(0, 5)))
    text = ("!" + regex + rng.choice(["!x!", "!x!", "!!i", r"!\1!", r"!\0!", "!x"])).encode()
    path = rng.choice([b"/%s", b"/{%s}", b"/%s{?dns}", b"/{?a%s,dns}"]) % b"".join(rng.choices(TEMPLATE_TOKENS, k=rng.randint(0, 3)))
    return [(35, bytes(6) + bytes([len(text)]) + text + b"\0"), (rng.choice([64, 65]), struct.pack("!HxHH", 1, 7, len(path)) + path)]


def mutations(seed: int, samples: list[Sample], per_sample: int) -> list[Sample]:
    rng = random.Random(seed)
    found = {(rtype, mutate(rng, data)) for rtype, data in samples for _ in range(per_sample)}
    found |= {sample for _ in range(len(found) // 8) for sample in patterns(rng)}
    # These expose a type that only BIND knows.
    found |= {(rtype, data) for rtype in [*range(300), *range(32768, 32772), 65535] for data in (b"", b"\xff")}
    return sorted(found)


def rejected_by_bind(samples: list[Sample], folder: pathlib.Path) -> list[Sample]:
    """named-checkzone reads the generic form with the parser of zone transfers, and reports each invalid line."""
    path = folder / "generic.zone"
    path.write_text(zone_peers.HEAD + "".join(f"{i:032} TYPE{rtype} \\# {len(data)} {data.hex()}\n" for i, (rtype, data) in enumerate(samples)))
    done = subprocess.run(["named-checkzone", "-i", "none", "-k", "ignore", "-m", "ignore", "-n", "ignore", zone_peers.ZONE, path],
                          capture_output=True, text=True, errors="replace", timeout=600)
    lines = re.findall(r"dns_rdata_fromtext: \S+generic.zone:(\d+):", done.stdout + done.stderr)
    return [samples[int(line) - 1 - zone_peers.HEAD.count("\n")] for line in lines]
