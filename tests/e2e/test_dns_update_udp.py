# SPDX-License-Identifier: Apache-2.0
"""Dynamic updates in datagrams of every size, which is how Terraform sends them."""
import pathlib
import re
import socket

import dns.flags
import dns.query
import dns.rdata
import pytest

from update_site import UpdateSite, full, rcode
from wait import until


@pytest.fixture(scope="module")
def gtms(tmp_path_factory):
    with UpdateSite(tmp_path_factory.mktemp("site"), 2) as site:
        for gtm in site.gtms:
            gtm.config["dns"]["listen"].append(f"[::1]:{gtm.port}")
        site.start()
        until(lambda: rcode(site.gtms[1].try_add("ready", "TXT", "x")) == "NOERROR", "the follower forwards updates")
        yield site.gtms


def update_of_size(site, name: str, size: int, key: str | None = "admin"):
    def build(n_bytes: int):
        message = site.message(key)
        for rtype, length in (65280, n_bytes // 2), (65281, n_bytes - n_bytes // 2):
            message.add(full(name), 60, dns.rdata.GenericRdata(1, rtype, bytes(length)))
        message.add(full(name), 60, "TXT", "last")
        return message
    return build(size - len(build(0).to_wire()))


@pytest.mark.parametrize("at", [0, 1], ids=["primary", "follower"])
@pytest.mark.parametrize("address, size", [("127.0.0.1", 1537), ("::1", 4097), ("127.0.0.1", 65507), ("::1", 65527)])
def test_a_large_update_is_applied_or_gets_an_error(gtms, at, address, size):
    gtm, name = gtms[at], f"at{at}-{size}"
    for key, expected, records in (None, "REFUSED", []), ("acme", "REFUSED", []), ("admin", "NOERROR", ['"last"']):
        response = dns.query.udp(update_of_size(gtm.site, name, size, key), address, 30, gtm.port)
        assert rcode(response) == expected and not response.flags & dns.flags.TC
        assert gtm.records(name, "TXT") == records


def test_the_memory_of_a_large_datagram_is_released(gtms):
    def resident_kib() -> int:
        """Of the receive buffers, the only mappings that are multiples of 8,200 KiB."""
        maps = re.findall(r"^Size: +(\d+).*?^Rss: +(\d+)", pathlib.Path(f"/proc/{gtms[0].pid}/smaps").read_text(), re.M | re.S)
        return max(int(resident) for size, resident in maps if int(size) % 8200 == 0)

    with socket.socket(type=socket.SOCK_DGRAM) as sock:
        until(lambda: sock.sendto(bytes(65507), ("127.0.0.1", gtms[0].port)) and resident_kib() >= 64, "the datagram is resident")
    until(lambda: resident_kib() < 64, "its pages are released")
