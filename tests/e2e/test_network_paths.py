# SPDX-License-Identifier: Apache-2.0
"""Client networks that cannot reach a region, or lose packets to it, move; the others stay. Steering has its default
settings. The tests share one cluster and one outage, and run in order."""
import contextlib
import dataclasses
import json
import socket
import ssl
import subprocess
import threading
import time

import dns.edns
import dns.message
import pytest

from cluster import WWW, Cluster
from http3 import H3
from origin import Peer, plain
from veth import inside, ip
from wait import until

EU = "eu-west"
PAGE_BYTES = 6000


@dataclasses.dataclass
class Network:
    """A /24 in Ireland, whose client sends two requests a second to the address that its resolver has cached."""
    octet: int
    has_ecs: bool = True
    keep_alive: bool = False
    http3: bool = False
    is_quiet: bool = False
    served: list[str] = dataclasses.field(default_factory=list)  # the region of each response
    answered: list[str] = dataclasses.field(default_factory=list)  # and of each DNS answer
    address: str = ""
    expires_at: float = 0

    @property
    def subnet(self) -> str:
        return f"193.1.{self.octet}.0/24"


# The first six share a /20.
BLOCKED, LOSES_INBOUND, SERVED = Network(0), Network(1), Network(2)
QUIET, PERSISTENT, BLOCKED_PERSISTENT = Network(3), Network(4, keep_alive=True), Network(5, keep_alive=True)
BLOCKED_WITHOUT_ECS, LOSES_OUTBOUND, LOSES_EVERYWHERE = Network(16, has_ecs=False), Network(32, keep_alive=True), Network(48)
BLOCKED_QUIC, LOSES_QUIC, PERSISTENT_QUIC = (Network(octet, keep_alive=True, http3=True) for octet in (64, 65, 66))
MOVING = [BLOCKED, LOSES_INBOUND, BLOCKED_PERSISTENT, BLOCKED_WITHOUT_ECS, LOSES_OUTBOUND, BLOCKED_QUIC, LOSES_QUIC]
STAYING = [SERVED, QUIET, PERSISTENT, PERSISTENT_QUIC]


def get_page(sock) -> bool:
    if isinstance(sock, H3):
        return sock.get("/").status == 200
    sock.sendall(f"GET / HTTP/1.1\r\nHost: {WWW}\r\n\r\n".encode())
    peer = Peer(sock)
    return peer.until(b"\r\n\r\n").startswith(b"HTTP/1.1 200") and bool(peer.exactly(PAGE_BYTES))


class Paths(Cluster):
    def __init__(self, folder):
        super().__init__(folder)
        self.three_regions(edges=1)
        self.tls = ssl.create_default_context(cafile=self.authority.ca)
        self.stopped = threading.Event()
        for origin in self.origins.values():
            origin.answers["/"] = plain("x" * PAGE_BYTES)
        for edge in self.edges.values():
            edge.config["pools"][0]["health_check"].update(interval="1s", timeout="10s")
            edge.config["listeners"][1]["http3"] = True
        for gtm in self.gtms.values():
            del gtm.config["steering"], gtm.config["dns"]["zones"][0]["steer"][0]["policy"]
            gtm.config["dns"]["zones"][0]["steer"][0]["ttl"] = "10s"
        for program in self.programs:
            program.write_config()

    def query(self, network: Network, turn: int):
        options = [dns.edns.ECSOption(f"193.1.{network.octet}.0", 24)] if network.has_ecs else []
        with socket.socket(type=socket.SOCK_DGRAM) as sock:
            sock.settimeout(30)
            sock.bind(("127.0.0.1" if network.has_ecs else f"193.1.{network.octet + 1}.53", 0))
            sock.connect((self.address[f"gtm-{turn % 2 + 1}"], self.ports.dns))
            sock.send(dns.message.make_query(WWW, "A", options=options).to_wire())
            return dns.message.from_wire(sock.recv(4096)).answer[0]

    def connect(self, network: Network):
        source = f"193.1.{network.octet}.1"
        if network.http3:
            return H3(f"{network.address}:{self.ports.https}", timeout_s=3, source=source)
        return self.tls.wrap_socket(socket.create_connection((network.address, self.ports.https), 3, (source, 0)), server_hostname=WWW)

    def browse(self, network: Network) -> None:
        sock = None
        while not self.stopped.wait(0.5):
            if network.is_quiet:
                continue
            if network.expires_at <= time.monotonic():
                rrset, before = self.query(network, len(network.answered)), network.address
                network.address, network.expires_at = rrset[0].address, time.monotonic() + rrset.ttl
                network.answered.append(self.region_of(network.address))
                if sock and network.address != before:
                    sock = sock.close()
            try:
                sock = sock or self.connect(network)
                if get_page(sock):
                    network.served.append(self.region_of(network.address))
                if network.keep_alive:
                    continue
            except (OSError, EOFError):
                pass
            sock = sock and sock.close()
        if sock:
            sock.close()

    def forge(self) -> None:
        """Queries that no client follows, also for a network that has never had one."""
        while not self.stopped.wait(1):
            for turn in range(2):
                for network in SERVED, PERSISTENT, PERSISTENT_QUIC, Network(6):
                    network.answered.append(self.region_of(self.query(network, turn)[0].address))

    def break_paths(self) -> None:
        """The rules are on input, because on output the kernel would report the drop to the sender."""
        edge, lose = self.address[f"{EU}-1"], "numgen random mod 100 < 30"
        rules = [f"ip saddr {network.subnet} ip daddr {edge}"
                 for network in (BLOCKED, BLOCKED_PERSISTENT, BLOCKED_WITHOUT_ECS, BLOCKED_QUIC)]
        rules += [f"ip daddr {network.subnet} ip saddr {edge} {lose}" for network in (LOSES_OUTBOUND, LOSES_QUIC)]
        rules += [f"ip saddr {LOSES_INBOUND.subnet} ip daddr {edge} {lose}", f"ip daddr {LOSES_EVERYWHERE.subnet} {lose}"]
        chain = "".join(f"{rule} drop;" for rule in rules)
        subprocess.run(["nft", f"table ip paths {{ chain input {{ type filter hook input priority 0; {chain} }}; }}"], check=True)

    def warnings(self) -> str:
        problems = json.loads(self.ctl("gtm-1", "status", "--all", "--json"))["problems"]
        return "\n".join(f"{problem['severity']}: {problem['text']}" for problem in problems if "Clients in" in problem["text"])


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with inside(None), contextlib.ExitStack() as stack:
        ip("link set lo up mtu 1500 gso_max_segs 1\nroute add local 193.1.0.0/16 dev lo")
        cluster = Paths(tmp_path_factory.mktemp("paths"))
        stack.callback(cluster.stop)
        cluster.start().settle(120)
        networks = [*MOVING, *STAYING, LOSES_EVERYWHERE]
        for thread in [threading.Thread(target=cluster.forge),
                       *(threading.Thread(target=cluster.browse, args=(network,)) for network in networks)]:
            thread.start()
            stack.callback(thread.join)
            stack.callback(cluster.stopped.set)
        until(lambda: all(len(network.served) > 30 for network in networks), "steady traffic", 120, 0.5)
        yield cluster


def has_settled(network: Network, at_home: bool) -> bool:
    """Both GTMs agree, and the client has followed."""
    return all((region == EU) == at_home for region in network.answered[-2:] + network.served[-1:])


def test_networks_that_are_blocked_or_lose_packets_move(cluster):
    QUIET.is_quiet = True
    cluster.break_paths()
    began, took_s = time.monotonic(), {}

    def all_have_moved():
        for network in MOVING:
            if has_settled(network, at_home=False):
                took_s.setdefault(network.subnet, round(time.monotonic() - began))
        assert len(took_s) == len(MOVING), took_s
        return True
    until(all_have_moved, "the networks move", 120, 0.5)
    print(took_s)


def test_status_and_explain_name_the_networks_and_the_region(cluster):
    until(lambda: all(network.subnet in cluster.warnings() for network in MOVING), "status lists them", 120, 1)
    assert cluster.warnings().startswith("warning: ") and f"region {EU}" in cluster.warnings()
    assert not any(network.subnet in cluster.warnings() for network in STAYING)
    for network, cause in (BLOCKED, "stopped arriving in"), (LOSES_INBOUND, "lost packets to"):
        def explain(subnet=network.subnet):
            return cluster.ctl("gtm-1", "explain", WWW, "--client", subnet)
        text = until(lambda: "ranked last" in (text := explain()) and text, "the region is ranked last", 120, 1)
        assert f"clients in {network.subnet} {cause} {EU}" in text and "Reason:  path" in text and "TTL 5 s" in text
    assert cluster.query(BLOCKED, 0).ttl == 5


def test_a_network_that_loses_packets_everywhere_stays_after_one_trial(cluster):
    until(lambda: set(LOSES_EVERYWHERE.served) != {EU} and has_settled(LOSES_EVERYWHERE, at_home=True), "its trial ends", 180, 0.5)
    LOSES_EVERYWHERE.answered.clear()


def test_exploration_brings_them_back_after_the_repair(cluster):
    QUIET.is_quiet = False
    subprocess.run(["nft", "flush chain ip paths input"], check=True)
    subprocess.run(["nft", f"add rule ip paths input ip daddr {LOSES_EVERYWHERE.subnet} numgen random mod 100 < 30 drop"], check=True)
    until(lambda: all(has_settled(network, at_home=True) for network in MOVING) and not cluster.warnings(), "they return", 300, 2)
    assert set(LOSES_EVERYWHERE.answered) <= {EU}


def test_served_and_quiet_networks_never_moved_despite_forged_queries(cluster):
    n_served = len(QUIET.served)
    until(lambda: len(QUIET.served) > n_served, "the quiet network is back", 60)
    for network in STAYING:
        assert set(network.answered) == set(network.served) == {EU}, network.subnet
