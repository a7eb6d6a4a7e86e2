# SPDX-License-Identifier: Apache-2.0
"""Writes small IPv4 databases in the MaxMind DB format."""
import ipaddress
import pathlib
import struct
import time


class Float(float):
    """Stored in 32 bits. A plain float is stored as a double."""


class Unsigned:
    def __init__(self, value: int, bits: int):
        self.kind, self.data = {16: 5, 32: 6, 64: 9}[bits], value.to_bytes(bits // 8, "big")


def _field(kind: int, size: int, data: bytes) -> bytes:
    assert size < 29
    return (bytes([kind << 5 | size]) if kind < 8 else bytes([size, kind - 7])) + data


def _encode(value: object) -> bytes:
    if isinstance(value, dict):
        return _field(7, len(value), b"".join(_encode(part) for pair in value.items() for part in pair))
    if isinstance(value, list):
        return _field(11, len(value), b"".join(map(_encode, value)))
    if isinstance(value, str):
        return _field(2, len(value), value.encode())
    if isinstance(value, Unsigned):
        return _field(value.kind, len(value.data), value.data)
    return _field(15, 4, struct.pack(">f", value)) if isinstance(value, Float) else _field(3, 8, struct.pack(">d", value))


def write_mmdb(path: pathlib.Path, records: dict[str, dict[str, object]]) -> None:
    """`records`: by network. A network must come after those that contain it."""
    nodes: list[list[int | None]] = [[None, None]]  # a child is a node's index, or -1 minus a record's offset
    offsets: dict[int, int] = {}  # by the record's identity, so that networks can share a record
    data = b""
    for text, record in records.items():
        network, node = ipaddress.IPv4Network(text), nodes[0]
        *bits, last = map(int, f"{int(network.network_address):032b}"[:network.prefixlen])
        for bit in bits:
            child = node[bit]
            if child is None or child < 0:
                nodes.append([child, child])
                node[bit] = child = len(nodes) - 1
            node = nodes[child]
        if id(record) not in offsets:
            offsets[id(record)] = len(data)
            data += _encode(record)
        node[last] = -1 - offsets[id(record)]

    def pointer(child: int | None) -> bytes:
        return (len(nodes) if child is None else child if child > 0 else len(nodes) + 15 - child).to_bytes(3, "big")

    metadata = {"node_count": Unsigned(len(nodes), 32), "record_size": Unsigned(24, 16), "ip_version": Unsigned(4, 16),
                "database_type": "test", "languages": ["en"], "binary_format_major_version": Unsigned(2, 16),
                "binary_format_minor_version": Unsigned(0, 16), "build_epoch": Unsigned(int(time.time()), 64),
                "description": {"en": "test"}}
    path.write_bytes(b"".join(pointer(child) for node in nodes for child in node) + bytes(16) + data +
                     b"\xab\xcd\xefMaxMind.com" + _encode(metadata))
