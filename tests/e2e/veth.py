# SPDX-License-Identifier: Apache-2.0
"""Two new network namespaces joined by a veth pair, and raw frames to send across it. Needs root."""
import contextlib
import ctypes
import ipaddress
import os
import socket
import struct
import subprocess

from wait import until

LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNET = 0x40000000
SERVER_MAC, CLIENT_MAC = "02:00:00:00:00:01", "02:00:00:00:00:02"
SERVER, CLIENT = {4: "192.0.2.1", 6: "2001:db8::1"}, {4: "192.0.2.2", 6: "2001:db8::2"}
ETHERTYPE = {4: 0x0800, 6: 0x86DD}


def ip(commands: str) -> str:
    return subprocess.run(["ip", "-batch", "-"], input=commands, stdout=subprocess.PIPE, text=True, check=True).stdout


def checked(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def open_namespace() -> int:
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


@contextlib.contextmanager
def inside(namespace: int | None):
    """Moves this thread, and so its new sockets and processes, into a namespace. None: into a new one."""
    before = open_namespace()
    try:
        checked(LIBC.unshare(CLONE_NEWNET) if namespace is None else LIBC.setns(namespace, CLONE_NEWNET))
        yield
    finally:
        checked(LIBC.setns(before, CLONE_NEWNET))
        os.close(before)


class Veth(contextlib.ExitStack):
    """Each namespace has an interface eth0. Leaving the context closes the sockets and the namespaces."""

    def __init__(self, n_queues: int = 1):
        super().__init__()
        self.server, self.client = self._new_namespace(), self._new_namespace()
        queues = f"numrxqueues {n_queues} numtxqueues {n_queues}"
        with inside(self.server):
            ip(f"link add eth0 address {SERVER_MAC} {queues} type veth "
               f"peer name eth0 address {CLIENT_MAC} {queues} netns /proc/{os.getpid()}/fd/{self.client}")
        for namespace, own, peer, mac in (self.server, SERVER, CLIENT, CLIENT_MAC), (self.client, CLIENT, SERVER, SERVER_MAC):
            with inside(namespace):
                ip(f"link set lo up\nlink set eth0 up\naddr add {own[4]}/24 dev eth0\naddr add {own[6]}/64 dev eth0 nodad\n" +
                   "".join(f"neigh add {address} lladdr {mac} dev eth0\nroute add default via {address}\n"
                           for address in peer.values()))
        with inside(self.server):  # it got its carrier last, and transmits only once the kernel has noticed
            until(lambda: "state UP" in ip("link show eth0"), "the link is up")

    def _new_namespace(self) -> int:
        with inside(None):
            namespace = open_namespace()
        self.callback(os.close, namespace)
        return namespace

    def udp_socket(self, version: int = 4) -> socket.socket:
        with inside(self.client):
            sock = self.enter_context(socket.socket(socket.AF_INET if version == 4 else socket.AF_INET6, socket.SOCK_DGRAM))
        sock.bind((CLIENT[version], 0))
        sock.settimeout(30)
        return sock

    def raw_socket(self, ethertype: int = 0) -> socket.socket:
        """The client's packet socket. It receives the frames of `ethertype`."""
        with inside(self.client):
            sock = self.enter_context(socket.socket(socket.AF_PACKET, socket.SOCK_RAW))
        sock.bind(("eth0", ethertype))
        sock.settimeout(30)
        return sock


def checksum(data: bytes) -> bytes:
    return struct.pack("!H", 0xFFFF - int.from_bytes(data + bytes(len(data) % 2), "big") % 0xFFFF)


def frame(payload: bytes, source: tuple, destination: tuple, from_mac: str = CLIENT_MAC, to_mac: str = SERVER_MAC) -> bytes:
    """A UDP datagram in an Ethernet frame. The ends are pairs of an address and a port."""
    addresses = b"".join(ipaddress.ip_address(end[0]).packed for end in (source, destination))
    version, length = 4 if len(addresses) == 8 else 6, 8 + len(payload)
    udp = struct.pack("!HHH", source[1], destination[1], length)
    udp += checksum(addresses + struct.pack("!HH", socket.IPPROTO_UDP, length) + udp + payload) + payload
    if version == 4:
        header = struct.pack("!BBHHHBB", 0x45, 0, 20 + length, 0, 0x4000, 64, socket.IPPROTO_UDP)
        header += checksum(header + addresses)
    else:
        header = struct.pack("!IHBB", 6 << 28, length, socket.IPPROTO_UDP, 64)
    return bytes.fromhex((to_mac + from_mac).replace(":", "")) + struct.pack("!H", ETHERTYPE[version]) + header + addresses + udp
