# SPDX-License-Identifier: Apache-2.0
"""The headers of a member's HTTP probe, for tests that need a probe at a certain moment."""
import hmac
import struct
import time

from cluster import WWW, Cluster

MASK = 2 ** 64 - 1


def siphash(key: bytes, message: bytes) -> int:
    v = [k ^ c for k, c in zip(struct.unpack("<2Q", key) * 2, struct.unpack(">4Q", b"somepseudorandomlygeneratedbytes"))]

    def rounds(n: int) -> None:
        for _ in range(n):
            for a, b, bits, swaps in (0, 1, 13, True), (2, 3, 16, False), (0, 3, 21, False), (2, 1, 17, True):
                v[a] = (v[a] + v[b]) & MASK
                v[b] = (v[b] << bits & MASK | v[b] >> 64 - bits) ^ v[a]
                if swaps:
                    v[a] = v[a] << 32 & MASK | v[a] >> 32

    for (word,) in struct.iter_unpack("<Q", message + bytes(7 - len(message) % 8) + bytes([len(message) % 256])):
        v[3] ^= word
        rounds(2)
        v[0] ^= word
    v[2] ^= 0xff
    rounds(4)
    return v[0] ^ v[1] ^ v[2] ^ v[3]


def probe_headers(cluster: Cluster, target: str, region: str = "eu-west", age_s: int = 0) -> dict[str, str]:
    """Signed with the cluster's first gossip secret."""
    rows = {words[0]: words[-1] for line in (cluster.keys / "cluster.keys").read_text().splitlines() if (words := line.split())}
    extracted = hmac.digest(bytes.fromhex(rows["cluster"]), bytes.fromhex(rows["secret"]), "sha256")
    key, at = hmac.digest(extracted, b"meridian probe proof\1", "sha256")[:16], int(time.time()) - age_s
    mac = siphash(key, f"{at} {region} {WWW} {target}".lower().encode())
    return {"Meridian-Probe": "1", "Meridian-Probe-Proof": f"{at}.{mac}"}
