# SPDX-License-Identifier: Apache-2.0
"""Loads a zone file with BIND, Knot, NSD and Meridian, and returns the records in wire format."""
import collections
import contextlib
import pathlib
import re
import socket
import struct
import subprocess

import dns.message
import dns.name

from ports import free_port
from wait import until

ZONE = "example.test"
HEAD = f"$ORIGIN {ZONE}.\n$TTL 300\n@ SOA ns.example.net. admin.example.net. 1 2 3 4 5\n@ NS ns.example.net.\n"
# Types whose names may be compressed in a message: the offset of the first name, and the number of names.
COMPRESSED = {2: (0, 1), 3: (0, 1), 4: (0, 1), 5: (0, 1), 6: (0, 2), 7: (0, 1), 8: (0, 1), 9: (0, 1), 12: (0, 1),
              14: (0, 2), 15: (2, 1)}
# Knot or NSD convert the names in these types to lower case.
FOLDED = {*COMPRESSED, 17, 18, 21, 24, 26, 30, 33, 35, 36, 39, 46, 47, 64, 65, 107}

Record = collections.namedtuple("Record", "owner type ttl data")


def record(owner: dns.name.Name, rtype: int, ttl: int, data: bytes) -> Record:
    if rtype == 46:  # Knot replaces the TTL of an RRSIG with its original TTL field
        ttl = 0
    return Record(owner.to_text().lower(), rtype, ttl, (data.lower() if rtype in FOLDED else data).hex())


class Refused(Exception):
    """`lines` has the numbers of the lines that the output blames."""

    def __init__(self, output: str, pattern: str):
        super().__init__(output)
        self.lines = {int(number) for number in re.findall(pattern, output, re.MULTILINE)}


def _check(command: list, pattern: str, folder: pathlib.Path) -> None:
    done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace", timeout=60)
    if done.returncode:
        raise Refused(done.stdout, pattern)


def _answers(message: bytes):
    n_questions, n_answers = struct.unpack_from("!HH", message, 4)
    at = 12 + (dns.name.from_wire(message, 12)[1] + 4 if n_questions else 0)
    for _ in range(n_answers):
        owner, used = dns.name.from_wire(message, at)
        rtype, _, ttl, length = struct.unpack_from("!HHIH", message, at + used)
        at += used + 10
        end = at + length
        offset, n_names = COMPRESSED.get(rtype, (0, 0))
        data, at = message[at:at + offset], at + offset
        for _ in range(n_names):
            name, used = dns.name.from_wire(message, at)
            data, at = data + name.to_wire(), at + used
        yield record(owner, rtype, ttl, data + message[at:end])
        at = end


def transfer(port: int, zone: str = ZONE) -> set[Record]:
    """The result is empty while the server does not have the zone. dnspython would reject some of the data."""
    records: list[Record] = []
    with contextlib.suppress(ConnectionError), socket.create_connection(("127.0.0.1", port), 60) as conn:
        query = dns.message.make_query(zone, "AXFR").to_wire()
        conn.sendall(struct.pack("!H", len(query)) + query)
        with conn.makefile("rb") as stream:
            while len(records) < 2 or records[-1] != records[0]:
                message = stream.read(int.from_bytes(stream.read(2), "big"))
                if not message or message[3] & 15:
                    return set()
                records += _answers(message)
        return set(records)
    return set()


def _serve(command: list, port: int, zone: str, folder: pathlib.Path) -> set[Record]:
    with open(folder / f"{command[0]}.log", "wb") as log:
        server = subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    try:
        return until(lambda: transfer(port, zone), f"{command[0]} serves the zone", 60)
    finally:
        server.terminate()
        server.wait()


def bind(path: pathlib.Path, zone: str = ZONE) -> set[Record]:
    """Reads named-checkzone's raw dump. Its checks of host names and of targets are turned off."""
    dump = path.with_suffix(".raw")
    _check(["named-checkzone", "-i", "none", "-k", "ignore", "-m", "ignore", "-n", "ignore", "-F", "raw=0", "-o", dump,
            zone, path], rf"{re.escape(path.name)}:(\d+): (?!warning|TTL set|ignoring|using|no TTL|sig|old style|record with)", path.parent)
    raw, at, records = dump.read_bytes(), 12, set()
    while at < len(raw):
        _, _, rtype, _, ttl, count, name_length = struct.unpack_from("!IHHHIIH", raw, at)
        owner = dns.name.from_wire(raw, at + 20)[0]
        at += 20 + name_length
        for _ in range(count):
            end = at + 2 + int.from_bytes(raw[at:at + 2], "big")
            records.add(record(owner, rtype, ttl, raw[at + 2:end]))
            at = end
    return records


def knot(path: pathlib.Path, zone: str = ZONE) -> set[Record]:
    """kzonecheck cannot print records, so it only judges the syntax, and knotd supplies the records."""
    folder, port = path.parent, free_port()
    try:
        _check(["kzonecheck", "-v", "-d", "off", "-o", zone, path], r"error.*, line (\d+)", folder)
    except Refused as refusal:
        if "error:" in str(refusal):  # otherwise it reports only what knotd tolerates, such as missing glue
            raise
    (folder / "knot.conf").write_text(f"""server:
  listen: 127.0.0.1@{port}
  rundir: {folder}
  udp-workers: 1
  tcp-workers: 1
  background-workers: 1
database:
  storage: {folder}
acl:
  - id: local
    address: 127.0.0.1
    action: transfer
zone:
  - domain: {zone}
    file: {path}
    acl: local
    journal-content: none
    zonefile-sync: -1
""")
    return _serve(["knotd", "-c", "knot.conf"], port, zone, folder)


def nsd(path: pathlib.Path, zone: str = ZONE) -> set[Record]:
    folder, port = path.parent, free_port()
    try:
        _check(["nsd-checkzone", zone, path], rf"error: \S*{re.escape(path.name)}:(\d+):", folder)
    except Refused as refusal:
        refusal.lines |= {line + 1 for line in refusal.lines}  # for some errors NSD names the line before
        raise
    (folder / "nsd.conf").write_text(f"""server:
  ip-address: 127.0.0.1@{port}
  username: ""
  zonesdir: "{folder}"
  database: ""
  pidfile: ""
  xfrdfile: ""
  zonelistfile: ""
  xfrdir: "{folder}"
remote-control:
  control-enable: no
zone:
  name: {zone}
  zonefile: "{path}"
  provide-xfr: 127.0.0.1 NOKEY
""")
    return _serve(["nsd", "-d", "-c", "nsd.conf"], port, zone, folder)


def load_entries(reader, entries: dict[str, str], folder: pathlib.Path) -> dict[str, frozenset[Record]]:
    """Loads all entries as one zone, and leaves out those that the reader refuses.

    An entry's key is the label under which its owners lie. Returns the records by key."""
    folder.mkdir(exist_ok=True)
    path, entries = folder / "zone", dict(entries)
    while True:
        path.write_bytes((HEAD + "".join(text + "\n" for text in entries.values())).encode())
        try:
            records = reader(path)
            break
        except Refused as refusal:
            keys = [None] * (HEAD.count("\n") + 1) + [key for key, text in entries.items() for _ in text.split("\n")]
            blamed = {keys[min(line, len(keys) - 1)] for line in refusal.lines} - {None}
            if not blamed:
                raise
            for key in blamed:
                del entries[key]
    found = collections.defaultdict(set)
    for each in records:
        found[each.owner.removesuffix(f".{ZONE}.").rsplit(".", 1)[-1]].add(each)
    return {key: frozenset(found[key]) for key in entries}
