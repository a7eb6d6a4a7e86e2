# SPDX-License-Identifier: Apache-2.0
"""Seeded zone file entries: records of every type, with each field in a random legal spelling."""
import base64
import ipaddress
import random
import string
import time

import dns.rdata
import dns.name

from zone_peers import ZONE

# NSD misreads times that are written as seconds, so test_zone_rdata.c covers those.
SIGNATURE = "rtype algorithm labels u31 date date u16 name base64"
DIGEST, KEY, SERVICE = "u16 algorithm digest", "flags =3 algorithm base64", "priority name parameters"
# Type: its number, and the methods of Speller that write its fields. "=x" is the text x.
TYPES = {
    "A": (1, "ipv4"), "NS": (2, "name"), "CNAME": (5, "name"), "MB": (7, "name"), "MG": (8, "name"), "MR": (9, "name"),
    "NULL": (10, "generic"), "WKS": (11, "ipv4 services"), "PTR": (12, "name"), "HINFO": (13, "string string"),
    "MINFO": (14, "name name"), "MX": (15, "u16 name"), "TXT": (16, "strings"), "RP": (17, "name name"),
    "AFSDB": (18, "u16 name"), "X25": (19, "digits"), "ISDN": (20, "isdn"), "RT": (21, "u16 name"),
    "NSAP": (22, "nsap"), "NSAP-PTR": (23, "name"), "SIG": (24, SIGNATURE), "KEY": (25, KEY),
    "PX": (26, "u16 name name"), "GPOS": (27, "=-32.6882 =116.8652 =10.0"), "AAAA": (28, "ipv6"), "LOC": (29, "location"),
    "NXT": (30, "name =A =MX =NXT"), "EID": (31, "hex"), "NIMLOC": (32, "hex"), "SRV": (33, "u16 u16 u16 name"),
    "ATMA": (34, "atma"), "NAPTR": (35, "u16 u16 string string regexp name"), "KX": (36, "u16 name"),
    "CERT": (37, "cert_type u16 algorithm base64"), "DNAME": (39, "outside"), "SINK": (40, "u8 u8 u8 base64"),
    "APL": (42, "prefixes"), "DS": (43, DIGEST), "SSHFP": (44, "u8 fingerprint"), "IPSECKEY": (45, "u8 gateway base64"),
    "RRSIG": (46, SIGNATURE), "NSEC": (47, "name rtype rtypes"), "DNSKEY": (48, KEY), "DHCID": (49, "base64"),
    "NSEC3": (50, "=1 bit labels salt hash rtypes"), "NSEC3PARAM": (51, "=1 =0 labels salt"),
    "TLSA": (52, "u8 u8 u8 hex"), "SMIMEA": (53, "u8 u8 u8 hex"), "HIP": (55, "u8 hip"), "NINFO": (56, "strings"),
    "RKEY": (57, "=0 =3 algorithm base64"), "TALINK": (58, "name name"), "CDS": (59, DIGEST), "CDNSKEY": (60, KEY),
    "OPENPGPKEY": (61, "base64"), "CSYNC": (62, "u32 u16 rtypes"), "ZONEMD": (63, "u32 =1 =1 sha384"),
    "SVCB": (64, SERVICE), "HTTPS": (65, SERVICE), "DSYNC": (66, "rtype u8 u16 name"), "HHIT": (67, "base64"),
    "BRID": (68, "base64"), "SPF": (99, "strings"), "NID": (104, "u16 ilnp64"), "L32": (105, "u16 ipv4"),
    "L64": (106, "u16 ilnp64"), "LP": (107, "u16 name"), "EUI48": (108, "eui48"), "EUI64": (109, "eui64"),
    "URI": (256, "u16 u16 value"), "CAA": (257, "u8 tag value"), "AVC": (258, "strings"),
    "DOA": (259, "u32 u32 u8 string base64"), "AMTRELAY": (260, "u8 relay"), "RESINFO": (261, "strings"),
    "WALLET": (262, "strings"), "TA": (32768, DIGEST), "DLV": (32769, DIGEST), "TYPE65280": (65280, "generic"),
}
# Types with many spellings get more records.
VARIED = ["LOC", "SVCB", "HTTPS", "TXT", "CAA", "IPSECKEY", "APL", "CERT"]


class Speller(random.Random):
    """A field's method returns a token or a list of tokens."""

    def one(self, *choices):
        return self.choice(choices)

    def case(self, text):
        return self.one(text, text, text.lower(), text.upper())

    def number(self, maximum):
        return self.one("", "", "", "0") + str(self.one(0, maximum, self.randint(0, maximum), self.randint(0, maximum)))

    def split(self, text, step):
        cuts = sorted(self.sample(range(step, len(text), step), min(self.randrange(3), (len(text) - 1) // step)))
        return [text[start:end] for start, end in zip([0, *cuts], [*cuts, len(text)])]

    def escape(self, data, literal):
        return "".join(chr(byte) if chr(byte) in literal and self.random() < .95
                       else "\\" + chr(byte) if 32 <= byte < 127 and chr(byte) not in "#[0123456789" and self.random() < .6
                       else f"\\{byte:03}" for byte in data)

    def text(self, length):
        alphabet = self.one(b"abcXYZ019-_", b"abcXYZ019-_", b"ab ;()\"\\@$.,=/*'", bytes(range(256)))
        return bytes(self.choices(alphabet, k=length))

    def quote(self, data):
        if data and self.random() < .4:
            return self.escape(data, string.ascii_letters + string.digits + "-_/:.,+")
        return '"' + self.escape(data, set(map(chr, range(32, 127))) - set('"\\')) + '"'

    def label(self):
        return self.escape(self.text(self.one(1, 3, 8, 63)), string.ascii_letters + string.digits + "-_/")

    def name(self):
        return self.one("@", ".", self.label(), self.label(), f"{self.label()}.{self.label()}", self.outside(), f"a.{ZONE}.")

    def outside(self):
        return self.label() + ".example.net."

    def string(self):
        return self.quote(self.text(self.one(0, 1, 5, 20, 255)))

    def strings(self):
        return [self.string() for _ in range(self.randint(1, 3))]

    def value(self):
        return self.quote(self.one(b"ca.example.net", b"https://example.net/a?b", b";", self.text(self.one(9, 300))))

    def ttl(self):
        return self.one(self.number(2**31 - 1), self.case(self.one("1w2d", "1h30m", "90s", "2d", "1w1d1h1m1s")))

    def ipv4(self):
        return str(ipaddress.IPv4Address(self.getrandbits(32)))

    def ipv6(self):
        address = ipaddress.IPv6Address(self.getrandbits(128) & self.one(-1, 2**128 - 2**96, 2**16 - 1))
        return self.case(self.one(address.compressed, address.exploded, "::ffff:" + self.ipv4(), "64:ff9b::" + self.ipv4()))

    def hex(self, length=0):
        return self.split(self.case(self.randbytes(length or self.randint(1, 40)).hex()), self.one(1, 2, 2))

    def base64(self):
        return self.split(base64.b64encode(self.randbytes(self.randint(3, 70))).decode(), self.one(1, 4, 4))

    def generic(self, data=None):
        data = self.randbytes(self.one(0, 1, 9)) if data is None else data
        return ["\\#", str(len(data)), *(self.split(self.case(data.hex()), 2) if data else [])]

    def algorithm(self):
        return self.one(str(self.randint(1, 251)), self.case(self.one(
            "RSAMD5", "DH", "DSA", "RSASHA1", "DSA-NSEC3-SHA1", "RSASHA1-NSEC3-SHA1", "NSEC3RSASHA1", "RSASHA256", "RSASHA512",
            "ECC-GOST", "ECDSAP256SHA256", "ECDSAP384SHA384", "ED25519", "ED448", "INDIRECT")))

    def cert_type(self):
        return self.one("0", self.number(65535), self.case(self.one(*"PKIX SPKI PGP IPKIX ISPKI IPGP ACPKIX IACPKIX URI OID".split())))

    def digest(self):
        kind, length = self.one(("1", 20), ("2", 32), ("4", 48), ("SHA-256", 32), ("200", 7))
        return [kind, *self.hex(length)]

    def fingerprint(self):
        kind, length = self.one(("1", 20), ("2", 32), ("9", 5))
        return [kind, *self.hex(length)]

    def rtype(self):
        return self.case(self.one("A", "NS", "MX", "TXT", "AAAA", "CAA", "HTTPS", "URI", "SPF", "TYPE1", "TYPE1234", "TYPE65535"))

    def rtypes(self):
        return [self.rtype() for _ in range(self.randrange(5))]

    def date(self):
        return time.strftime("%Y%m%d%H%M%S", time.gmtime(self.randrange(2**32)))

    def services(self):
        return [self.one("6", "tcp", "TCP", "udp", "17"), *self.sample(["domain", "echo", "0", "25", "1023"], self.randint(1, 4))]

    def decimal(self, maximum, places):
        return str(self.randint(0, maximum)) + self.one("", "." + "".join(self.choices(string.digits, k=self.randint(1, places))))

    def location(self):
        def angle(maximum, sides):
            parts = [str(self.randrange(maximum)), str(self.randrange(60)), self.decimal(59, 3)]
            return [*self.one([str(maximum)], parts[:1], parts[:2], parts, parts), self.choice(sides)]
        meters = [self.one("", "-") + self.decimal(99999, 2)]
        meters += [self.decimal(self.one(0, 9, 999, 9999999), 2) for _ in range(self.randrange(4))]
        return angle(90, "NS") + angle(180, "EW") + [each + self.one("", "m") for each in meters]

    def prefixes(self):
        return [self.one("", "!") + self.one(f"1:{self.ipv4()}/32", "1:10.0.0.0/8", "1:0.0.0.0/0", "1:10.0.1.0/24",
                                             f"2:{self.ipv6()}/128", "2:ff00::/8") for _ in range(self.randrange(4))]

    def gateway(self):
        kind = self.randrange(4)
        return [str(kind), self.one("1", "2"), (".", self.ipv4(), self.ipv6(), self.name())[kind]]

    def relay(self):
        kind, _, relay = self.gateway()
        return [self.bit(), kind, relay]

    def hip(self):
        return ["".join(self.hex(16)), "".join(self.base64()), *(self.name() for _ in range(self.randrange(3)))]

    def parameters(self):
        def listed(make):
            return ",".join(make() for _ in range(self.randint(1, 3)))
        values = {"alpn": listed(lambda: self.one("h2", "h3", "http/1.1", r"a\\,b", r"a\\\\b", r"a\092,b", r"\104\050")),
                  "port": self.u16(), "ipv4hint": listed(self.ipv4), "ipv6hint": listed(self.ipv6),
                  "ech": "".join(self.base64()), "key65280": self.label(), "key667": None, "key7": "/q{?dns}"}
        keys = self.sample(sorted(values), self.randrange(5))
        if "alpn" in keys and self.random() < .3:
            keys.append("no-default-alpn")
        if keys and self.random() < .3:
            values["mandatory"] = ",".join(self.sample(keys, self.randint(1, len(keys))))
            keys.insert(self.randrange(len(keys)), "mandatory")
        return [key + self.one("={}", '="{}"').format(values[key]) if values.get(key) else key for key in keys]

    SHORT = {
        "bit": lambda s: s.one("0", "1"), "u8": lambda s: s.number(255), "u16": lambda s: s.number(65535),
        "u31": lambda s: s.number(2**31 - 1), "u32": lambda s: s.number(2**32 - 1), "labels": lambda s: s.number(3),
        "priority": lambda s: str(s.randint(1, 65535)), "flags": lambda s: s.one("0", "256", "257", "385"),
        "sha384": lambda s: s.hex(48), "salt": lambda s: s.one("-", "".join(s.hex())),
        "hash": lambda s: s.case(base64.b32hexencode(s.randbytes(20)).decode()),
        "digits": lambda s: s.one("{}", '"{}"').format(s.randrange(10**4, 10**12)),
        "isdn": lambda s: [s.digits() for _ in range(s.randint(1, 2))],
        "nsap": lambda s: "0x" + ".".join(s.split(s.randbytes(20).hex(), 2)),
        "atma": lambda s: s.one("+1.555.0100", ".".join(s.split(s.randbytes(20).hex(), 2))),
        "regexp": lambda s: s.quote(s.one(b"", rb"!^(.*)$!sip:\1@example.net!")),
        "tag": lambda s: s.one("issue", "issuewild", "iodef", "tbs0"),
        "ilnp64": lambda s: s.case(s.one(s.randbytes(8).hex(":", 2), "14:4fff:ff20:0")),
        "eui48": lambda s: s.case(s.randbytes(6).hex("-")), "eui64": lambda s: s.case(s.randbytes(8).hex("-")),
    }

    def __getattr__(self, field):
        return lambda: self.SHORT[field](self)

    def data(self, name):
        tokens = []
        for field in TYPES[name][1].split():
            value = field[1:] if field[0] == "=" else getattr(self, field)()
            tokens += [value] if isinstance(value, str) else value
        if name in ("A", "AAAA", "MX", "SRV", "PTR", "EUI48", "TLSA") and self.random() < .2:
            origin = dns.name.from_text(ZONE)
            return self.generic(dns.rdata.from_text("IN", name, " ".join(tokens), origin, False).to_wire())
        return tokens

    def entry(self, key, name):
        owner = self.one(key, key, key.upper(), f"{key}.{ZONE}.", f"{self.label()}.{key}", f'"{key}"', f"_x._tcp.{key}")
        if name == "NSEC3":
            owner = key
        head = self.sample([self.ttl(), self.case(self.one("IN", "IN", "IN", "CLASS1"))], self.randrange(3))
        head.append(self.case(self.one(name, name, name, name, f"TYPE{TYPES[name][0]}")))
        data = self.data(name)
        start = self.randrange(3 * len(data) + 1)  # where parentheses open, if that is inside the data
        line = owner + "".join(self.one(" ", "\t", "  ") + token for token in head + data[:start])
        if start < len(data):
            line += " ( " + "".join(token + self.one(" ", "\n ", ' ; a "comment (\n\t') for token in data[start:]) + ")"
        return line + self.one("", "", " ", " ; a comment")


def entries(seed: int, per_type: int) -> dict[str, tuple[str, str]]:
    """Returns the type and the text of each entry, by the label that its owner ends with."""
    speller = Speller(seed)
    names = [*TYPES, *VARIED * 4] * per_type
    keys = [f"{i:032}" if name == "NSEC3" else f"r{i}" for i, name in enumerate(names)]
    return {key: (name, speller.entry(key, name)) for key, name in zip(keys, names)}
