# SPDX-License-Identifier: Apache-2.0
"""AF_XDP on a veth pair with several queues: parity with sockets, what stays with the kernel, and the life cycle."""
import concurrent.futures
import contextlib
import ctypes
import fcntl
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import threading

import dns.edns
import dns.flags
import dns.message
import dns.opcode
import dns.query
import dns.tsig
import pytest

from cluster import Cluster
from clients import metric
from conductor import Conductor, allow_drills
from program import ROOT, NotReady, is_stopped
from update_site import ZONE, Gtm, UpdateSite, full, rcode
from veth import CLIENT, CLIENT_MAC, ETHERTYPE, SERVER, SERVER_MAC, Veth, frame, inside, ip
from wait import until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="loading an XDP program needs root")

UP, PACKETS, ADDRESSES = "meridian_gtm_xdp_up", "meridian_gtm_xdp_packets_total", "meridian_gtm_xdp_addresses"
N_QUEUES, RING_SIZE = 3, 64
CLASS_REPLICATION = 65280
SIOCETHTOOL, ETHTOOL_SFLAGS, ETHTOOL_SCHANNELS = 0x8946, 0x26, 0x3d
NET_BIND_SERVICE = 1 << 10
LARGE_RECORDS = "".join(f'txt{n} TXT "{letter * 215}"\n' for n in (3, 5, 9) for letter in "abcdefghi"[:n])


def query(name="mail", rdtype="A", **options) -> bytes:
    return dns.message.make_query(full(name), rdtype, **options).to_wire()


def exchange(sock, wire, address=SERVER[4], port=53) -> bytes:
    sock.sendto(wire, (address, port))
    response, source = sock.recvfrom(65535)
    assert source[:2] == (address, port) and response[:2] == wire[:2]
    return response


def is_redirected(gtm, sock, wire=None, **where) -> bool:
    """Fails if the query is not answered. A worker counts an AF_XDP packet before it responds."""
    before = gtm.metric(PACKETS)
    exchange(sock, wire or query(), **where)
    return gtm.metric(PACKETS) > before


def await_xdp(gtm):
    until(lambda: gtm.metric(UP) == 1, "AF_XDP serves")
    return gtm


def has_program() -> bool:
    return "prog/xdp" in ip("link show eth0")


@pytest.fixture
def net():
    with Veth(N_QUEUES) as pair, inside(pair.server):
        yield pair


@pytest.fixture
def gtm(net):
    """Not started yet. Its directory is outside pytest's, which other users cannot enter."""
    with tempfile.TemporaryDirectory() as directory, UpdateSite(pathlib.Path(directory)) as site:
        gtm, = site.gtms
        gtm.port = 53
        gtm.config["dns"].update(listen=[":53"], xdp={"interfaces": ["eth0"], "ring_size": RING_SIZE})
        gtm.write_zone(LARGE_RECORDS)
        yield gtm


def give_to_nobody(gtm):
    for path in gtm.site.folder, *gtm.site.folder.rglob("*"):
        shutil.chown(path, "nobody")


def run_with_capabilities(gtm, *names):
    """As systemd starts a service with User= and AmbientCapabilities=."""
    give_to_nobody(gtm)
    capabilities = ",".join(f"+{name}" for name in ("net_bind_service", *names))
    gtm.prefix = ["prlimit", "--memlock=65536", "setpriv", "--reuid=nobody", f"--inh-caps={capabilities}",
                  f"--ambient-caps={capabilities}"]


def permitted_capabilities(gtm) -> set[int]:
    """The masks of all threads."""
    statuses = "".join(path.read_text() for path in pathlib.Path(f"/proc/{gtm.pid}/task").glob("*/status"))
    return {int(mask, 16) for mask in re.findall(r"CapPrm:\t(\w+)", statuses)}


def xdp_events(gtm) -> list[str]:
    """The `error` of each xdp.fallback, and "serving" for each xdp.serving."""
    return ["".join(groups) for groups in re.findall(r"xdp\.(?:(serving)|fallback.* error=(\S+))", gtm.log())]


# ---- parity with sockets ----

def varied_queries() -> list[bytes]:
    subnet = [dns.edns.ECSOption("198.51.100.0", 24)]
    valid = [query(name, rdtype, **options)
             for name in ("@", "ns1", "NS1", "www", "missing", "txt3", "txt5", "txt9") for rdtype in ("A", "TXT", "SOA")
             for options in ({}, {"payload": 4096, "want_dnssec": True}, {"options": subnet}, {"use_edns": 1})]
    rng = random.Random(1)
    return valid + [wire[:rng.randrange(12, len(wire))] + rng.randbytes(rng.randrange(4)) for wire in valid]


def answer_counters(gtm) -> list[str]:
    text = subprocess.run(["curl", "-sS", "--unix-socket", gtm.config["admin"]["socket"], "http://localhost/metrics"],
                          capture_output=True, text=True, check=True).stdout
    return sorted(re.findall(r"^meridian_gtm_\w*(?:queries|answers|truncated|steered|ignored|send_failed).*", text, re.M))


def test_responses_metrics_and_query_log_equal_those_of_sockets(net, gtm):
    gtm.config["dns"]["query_log"] = {"lines_per_second": 10000}
    clients = [(net.udp_socket(version), SERVER[version]) for version in (4, 6) for _ in range(12)]
    rng = random.Random(2)
    plan = [(wire, *rng.choice(clients)) for wire in varied_queries() * 2]

    def observe():
        log_start = len(gtm.log())
        responses = [exchange(sock, wire, address) for wire, sock, address in plan]
        counters, n_redirected = answer_counters(gtm), gtm.metric(PACKETS)
        assert gtm.stop() == 0
        return n_redirected, responses, counters, sorted(re.findall(r"dns\.query.*", gtm.log()[log_start:]))

    await_xdp(gtm.start())
    n_redirected, responses, counters, lines = observe()
    assert n_redirected == len(plan) and counters and lines and max(map(len, responses)) > 1150
    del gtm.config["dns"]["xdp"]
    gtm.start()
    assert observe() == (0, responses, counters, lines)


@pytest.mark.parametrize("version", [4, 6])
def test_frames_are_checked_and_responses_have_checksums(net, gtm, version):
    await_xdp(gtm.start())
    raw, udp = net.raw_socket(ETHERTYPE[version]), net.udp_socket(version)
    client, server = udp.getsockname(), (SERVER[version], 53)
    valid = frame(query(), client, server)
    raw.send(valid[:-1] + b"\x03")
    raw.send(frame(query(), ("127.0.0.1" if version == 4 else "::1", 1053), server))
    raw.send(frame(query(), client, server, to_mac="02:00:00:00:00:99"))
    raw.send(valid[:12] + b"\x81\x00\x00\x07" + valid[12:])  # VLAN 7
    for name in "ns1", "mail":  # an odd and an even length
        raw.send(frame(query(name), client, server) + bytes(3))
        expected = frame(udp.recv(2000), server, client, SERVER_MAC, CLIENT_MAC)
        until(lambda: raw.recv(2000) == expected, "the response has the expected headers", pause_s=0)
    until(lambda: gtm.metric("meridian_gtm_xdp_invalid_total") == 2, "the invalid frames are counted")
    assert gtm.metric(PACKETS) == 4 and gtm.metric("meridian_gtm_queries_total") == 2


def test_response_rate_limiting(net, gtm):
    gtm.config["dns"]["response_limit"] = {"rate": "1/s", "slip": 1, "exempt": [CLIENT[6]]}
    await_xdp(gtm.start())
    truncated = {version: sum(bool(dns.message.from_wire(exchange(sock, query(), SERVER[version])).flags & dns.flags.TC)
                              for sock in [net.udp_socket(version)] * 100) for version in (4, 6)}
    assert truncated[6] == 0 and 0 < truncated[4] == gtm.metric("meridian_gtm_limited_total")
    assert gtm.metric(PACKETS) == 200


def test_a_query_that_the_control_thread_answers(net, gtm):
    gtm.zone["update"].update(replication_key="gtms", gtms=[{"name": "gtm-1", "address": "127.0.0.1:53"},
                                                            {"name": "gtm-2", "address": "127.0.0.1:54"}])
    await_xdp(gtm.start())
    message = dns.message.make_query(ZONE, "SOA", CLASS_REPLICATION)
    message.use_tsig(dns.tsig.Key("gtms", gtm.site.secrets["gtms"]))
    expected = rcode(gtm.send(message, udp=True))
    with inside(net.client):
        responses = [dns.query.udp(message, address, 30) for address in SERVER.values()]
    assert expected != "SERVFAIL" and all(response.had_tsig and rcode(response) == expected for response in responses)
    assert gtm.metric(PACKETS) == 2


def test_the_faults_of_a_drill_apply(net, tmp_path):
    cluster = Cluster(tmp_path)
    cluster.add_region("eu-west", edges=1)
    cluster.add_gtm("gtm-1"), cluster.add_gtm("gtm-2")
    settings = cluster.gtms["gtm-2"].config["dns"]
    settings.update(listen=[*settings["listen"], SERVER[4]], xdp={"interfaces": ["eth0"]})
    admin = cluster.gtms["gtm-2"].config["admin"]["listen"]
    try:
        allow_drills(cluster).start()
        for fault, options in ("brownout", {"error_pct": 100}), ("kill", {}):
            with Conductor(cluster) as drill:
                drill.inject("gtm-2", fault, **options)
                until(lambda: metric(admin, UP) == 0, "the sockets get the queries")
                impatient = net.udp_socket()
                impatient.settimeout(0.3)
                with pytest.raises(TimeoutError):
                    exchange(impatient, query())
            until(lambda: metric(admin, UP) == 1, "AF_XDP resumes")
            exchange(net.udp_socket(), query())
        assert metric(admin, PACKETS) == 2
    finally:
        cluster.stop()


# ---- what stays with the kernel ----

def test_other_traffic_reaches_the_kernel(net, gtm):
    await_xdp(gtm.start())
    with_options = net.udp_socket()
    with_options.setsockopt(socket.IPPROTO_IP, socket.IP_OPTIONS, b"\x01" * 4)
    exchange(with_options, query())
    notify = dns.message.make_query(ZONE, "SOA")
    notify.set_opcode(dns.opcode.NOTIFY)
    for version, address in SERVER.items():
        sock = net.udp_socket(version)
        fragmented = query(payload=4096, options=[dns.edns.GenericOption(dns.edns.PADDING, bytes(1450))])
        update = gtm.site.message()
        update.add(full(f"new{version}"), 60, "A", "192.0.2.9")
        for wire in fragmented, notify.to_wire(), update.to_wire():
            exchange(sock, wire, address)
        assert gtm.records(f"new{version}") == ["192.0.2.9"]
        with inside(net.client):
            assert dns.query.tcp(dns.message.from_wire(query()), address, 30).answer
        with socket.socket(sock.family, socket.SOCK_DGRAM) as other_port:
            other_port.bind((address, 54))
            other_port.settimeout(30)
            sock.sendto(query(), (address, 54))
            assert other_port.recv(2000)
    assert gtm.metric(PACKETS) == 0


@pytest.mark.parametrize("mtu", [1500, 3000])
def test_updates_in_fragments_and_in_large_frames_are_applied(net, gtm, mtu):
    for namespace in net.server, net.client:
        with inside(namespace):
            ip(f"link set eth0 mtu {mtu}")
    await_xdp(gtm.start())
    for version, address in SERVER.items():
        for n_records in 8, 230:
            update = gtm.site.message()
            for i in range(n_records):
                update.add(full(f"v{version}-{n_records}-{i}"), 60, "TXT", "x" * 250)
            assert exchange(net.udp_socket(version), update.to_wire(), address)[3] == 0
            assert gtm.records(f"v{version}-{n_records}-{n_records - 1}", "TXT")
    assert is_redirected(gtm, net.udp_socket())


def test_a_wildcard_follows_the_addresses_and_leaves_forwarded_queries(net, gtm):
    pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
    await_xdp(gtm.start())
    sock, raw, anycast = net.udp_socket(), net.raw_socket(ETHERTYPE[4]), "198.51.100.53"
    ip(f"addr add {anycast}/32 dev lo")
    until(lambda: is_redirected(gtm, sock, address=anycast), "the new address is redirected")
    ip(f"addr del {anycast}/32 dev lo")
    until(lambda: gtm.metric(ADDRESSES) == 2, "the address is removed")
    wire = query()
    sock.sendto(wire, (anycast, 53))
    until(lambda: raw.recv(2000)[42:] == wire, "the default route sends the query back", pause_s=0)


def test_interface_changes(net, gtm):
    await_xdp(gtm.start())
    sock = net.udp_socket()
    ip("link set eth0 mtu 1200")
    until(lambda: gtm.says("the MTU is below 1280"), "the MTU is reported")
    assert not is_redirected(gtm, sock)
    ip("link set eth0 down\nlink set eth0 mtu 1500\nlink set eth0 up")
    until(lambda: "state UP" in ip("link show eth0"), "the link is up")
    assert is_redirected(await_xdp(gtm), sock)
    ip("link del eth0")
    until(lambda: gtm.says("the interface was removed"), "the removal is reported")
    assert gtm.metric(UP) == 0 and gtm.records("ns1")
    assert xdp_events(gtm)[:3] == ["serving", "EMSGSIZE", "serving"] and xdp_events(gtm)[-1] == "ENODEV"


# ---- life cycle ----

@contextlib.contextmanager
def steady_queries(net):
    """Fails if any query is lost."""
    done, sockets, wire = threading.Event(), [net.udp_socket() for _ in range(8)], query()

    def run():
        while not done.wait(0.001):
            for sock in sockets:
                exchange(sock, wire)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        load = pool.submit(run)
        try:
            yield
        finally:
            done.set()
        load.result()


def upgrade(gtm):
    old = gtm.process
    gtm.start()
    assert old.wait(60) == 0


def test_a_reload_changes_the_addresses(net, gtm):
    gtm.config["process"]["user"] = "nobody"
    give_to_nobody(gtm)
    gtm.config["dns"]["listen"] = [SERVER[4], "0.0.0.0:54"]
    await_xdp(gtm.start())
    with steady_queries(net):
        gtm.config["dns"]["listen"] = [SERVER[4], "[::]:55"]
        gtm.config["dns"]["xdp"]["zero_copy"] = False
        gtm.reload()
    assert gtm.says("config.restart-needed") and gtm.metric(ADDRESSES) == 2
    assert is_redirected(gtm, net.udp_socket()) and is_redirected(gtm, net.udp_socket(6), address=SERVER[6], port=55)


def test_upgrades_lose_no_query_and_leave_no_capability(net, gtm):
    granted = re.search(r"^AmbientCapabilities=(.*)", (ROOT / "deploy/examples/xdp.conf").read_text(), re.M)[1]
    run_with_capabilities(gtm, *granted.lower().replace("cap_", "").split())
    xdp = gtm.config["dns"].pop("xdp")
    gtm.start()
    with steady_queries(net):
        gtm.config["dns"]["xdp"] = xdp
        for _ in range(3):
            upgrade(gtm)
            until(lambda: gtm.metric(UP) and gtm.metric(PACKETS), "the new process serves through AF_XDP")
        assert permitted_capabilities(gtm) == {NET_BIND_SERVICE}
    del gtm.config["dns"]["xdp"]
    upgrade(gtm)
    until(lambda: not has_program(), "the program is detached")
    assert not gtm.says("xdp.fallback")


def test_capabilities_that_the_gtm_does_not_need_are_dropped(net, gtm):
    run_with_capabilities(gtm, "net_admin", "net_raw", "sys_admin", "ipc_lock")
    assert is_redirected(await_xdp(gtm.start()), net.udp_socket())
    assert permitted_capabilities(gtm) == {NET_BIND_SERVICE}


def test_a_failed_upgrade_and_a_crash_leave_the_port_usable(net, gtm):
    old, sock = await_xdp(gtm.start()).process, net.udp_socket()
    for section, key, invalid in ("process", "pid_file", "/proc/pid"), ("dns", "listen", ["198.51.100.1"]):
        valid = gtm.config[section]
        gtm.config[section] = {**valid, key: invalid}
        with pytest.raises(NotReady):
            gtm.start()
        gtm.config[section] = valid
        assert is_redirected(gtm, sock)
    assert gtm.log().count("takeover.dropped") == 2
    old.kill()
    old.wait()
    until(lambda: not has_program(), "the kernel detaches the program")
    assert is_redirected(await_xdp(gtm.start()), sock)


def test_a_full_ring_counts_its_drops_and_recovers(net, gtm):
    await_xdp(gtm.start())
    sock = net.udp_socket()
    gtm.signal(signal.SIGSTOP)
    until(lambda: all(is_stopped(int(task)) for task in os.listdir(f"/proc/{gtm.pid}/task")), "the GTM is stopped")
    for _ in range(RING_SIZE + 10):
        sock.sendto(query(), (SERVER[4], 53))
    gtm.signal(signal.SIGCONT)
    assert all(sock.recv(2000) for _ in range(RING_SIZE))
    assert gtm.metric("meridian_gtm_xdp_dropped_total") == 10 and is_redirected(gtm, sock)
    assert gtm.metric("meridian_gtm_xdp_fill_ring_empty_total") >= 10


# ---- fallback and configuration ----

@pytest.mark.parametrize("capabilities, reason", [
    ([], "not permitted"), (["bpf", "perfmon", "net_admin"], "socket cannot be created"),
    (["bpf", "perfmon", "net_admin", "net_raw"], "locked memory limit")])
def test_missing_privileges_fall_back_to_sockets(net, gtm, capabilities, reason):
    run_with_capabilities(gtm, *capabilities)
    gtm.start()
    assert re.search(rf"xdp\.fallback.*{reason}.*CAP_BPF, CAP_PERFMON, CAP_NET_ADMIN, CAP_NET_RAW and CAP_IPC_LOCK", gtm.log())
    assert not is_redirected(gtm, net.udp_socket()) and gtm.metric(UP) == 0 and not has_program()


def test_unusable_interfaces_fall_back_to_sockets(net, gtm):
    gtm.config["dns"]["xdp"]["interfaces"] = ["eth9", "lo", "eth0"]
    assert re.findall(r'warning: .*interface "(\w+)", which does not exist', gtm.check()) == ["eth9"]
    await_xdp(gtm.start())
    assert gtm.says("the interface does not exist") and gtm.says("not an Ethernet interface")
    assert re.findall(r"! GTM gtm-1 uses sockets instead of AF_XDP on (\w+):", gtm.ctl("status")) == ["eth9", "lo"]
    second = Gtm(gtm.site, "gtm-2", 54)
    gtm.site.gtms.append(second)
    second.config["dns"].update(listen=[":54"], xdp={"interfaces": ["eth0"]})
    assert second.start().says("another XDP program is attached")
    assert not is_redirected(second, net.udp_socket(), port=54) and is_redirected(gtm, net.udp_socket())


def test_serving_is_logged_only_once_an_address_is_redirected(gtm):
    gtm.config["dns"]["listen"] = ["127.0.0.1"]
    assert gtm.start().ctl("status").startswith("ATTENTION: 1 problem\n")
    gtm.reload()
    assert xdp_events(gtm) == ["EADDRNOTAVAIL"]
    gtm.config["dns"]["listen"].append(SERVER[4])
    gtm.reload()
    assert await_xdp(gtm).ctl("status").startswith("OK")
    gtm.reload()
    assert gtm.stop() == 0 and xdp_events(gtm) == ["EADDRNOTAVAIL", "serving"]


def test_a_large_mtu_falls_back_to_sockets(net, gtm):
    for namespace in net.server, net.client:
        with inside(namespace):
            ip("link set eth0 mtu 65535")  # more than a page on every architecture
    assert re.search(r"the MTU is too large.*\(MTU 65535\)", gtm.start().log())
    assert not is_redirected(gtm, net.udp_socket()) and xdp_events(gtm) == ["ERANGE"]


def ethtool(*words: int) -> None:
    command = (ctypes.c_uint32 * len(words))(*words)
    with socket.socket() as sock:
        fcntl.ioctl(sock, SIOCETHTOOL, struct.pack("16sP16x", b"eth0", ctypes.addressof(command)))


@pytest.mark.parametrize("n_queues", [1, 2])
def test_a_failed_attachment_suggests_half_of_the_queues(gtm, n_queues):
    ethtool(ETHTOOL_SCHANNELS, 0, 0, 0, 0, n_queues, n_queues, 0, 0)  # veth refuses XDP with fewer queues than its peer
    assert gtm.start().says("the XDP program cannot be attached")
    assert bool(gtm.says("half of the 3 queues: `ethtool -L eth0 rx 1 tx 1`")) == (n_queues == 2)


@pytest.mark.parametrize("vlan", ["upper_eth0.7", "upper_bond0/upper_bond0.7"])
def test_anycast_falls_back_to_sockets_if_vlan_tags_are_stripped(net, gtm, tmp_path, vlan):
    """The GTM gets a copy of the VLAN's sysfs entry, because not every kernel has 802.1Q."""
    (tmp_path / "eth0" / vlan).mkdir(parents=True)
    (tmp_path / "eth0" / vlan / "uevent").write_text("DEVTYPE=vlan\nINTERFACE=eth0.7\nIFINDEX=9\n")
    gtm.prefix = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /sys/class/net && exec "$@"', str(tmp_path)]
    sock, anycast = net.udp_socket(), "198.51.100.53"
    assert is_redirected(await_xdp(gtm.start()), sock)
    ip(f"addr add {anycast}/32 dev lo")
    until(lambda: gtm.says("rxvlan off"), "the fallback is reported")
    assert gtm.metric(UP) == 0 and not is_redirected(gtm, sock, address=anycast)
    ethtool(ETHTOOL_SFLAGS, 0)
    upgrade(gtm)
    assert is_redirected(await_xdp(gtm), sock, address=anycast)


def test_invalid_settings(gtm):
    gtm.config["dns"]["xdp"] = {"interfaces": ["eth0@53", "192.0.2.1", "eth1", "eth1"], "ring_size": 1000}
    errors = gtm.check(status=78)
    assert errors.count("belong in `dns.listen`") == 2 and "listed twice" in errors and "a power of 2" in errors
    gtm.config["dns"]["xdp"] = {"interfaces": []}
    assert "1 to 64 interfaces" in gtm.check(status=78)
