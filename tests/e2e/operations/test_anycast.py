# SPDX-License-Identifier: Apache-2.0
"""deploy/examples/anycast on two GTMs behind a BIRD router, each in a network namespace. Needs root.

The test takes the place of systemd: it runs the unit's commands, with its environment and in its order."""
import collections
import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import threading

import dns.edns
import dns.message
import dns.query
import pytest

from cluster import ROOT, WWW, ZONE, ZONE_NAME, Cluster
from veth import inside, ip, open_namespace
from wait import until

SHIPPED = ROOT / "deploy/examples/anycast"
UNIT = [tuple(line.split("=", 1)) for line in (SHIPPED / "meridian-anycast.service").read_text().splitlines()
        if "=" in line and not line.startswith("#")]
SETTINGS = dict(value.split("=") for key, value in UNIT if key == "Environment") | {"ANYCAST_ZONE": ZONE_NAME}
ANYCAST, EDGE = SETTINGS["ANYCAST_ADDRESS"], "10.0.3.1"
GTMS = {"gtm-1": "10.0.1.2", "gtm-2": "10.0.2.2"}
ROUTER_CONF = """router id 10.0.3.1;
protocol device {}
protocol kernel { merge paths; ipv4 { export all; }; }
""" + "".join(f"protocol bgp {{ local as 64496; neighbor {address} as 64512; ipv4 {{ import all; export none; }}; }}\n"
              for address in GTMS.values())

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("bird"), reason="needs root and bird2")


class Anycast(Cluster):
    """The router's namespace also has the edge."""

    def __init__(self, folder, stack: contextlib.ExitStack):
        super().__init__(folder)
        self.stack, self.net, self.checks = stack, {}, {}
        for name in "router", *GTMS, "client":
            with inside(None):
                self.net[name] = open_namespace()
                ip("link set lo up")
            stack.callback(os.close, self.net[name])
        for number, name in enumerate([*GTMS, "client"], 1):
            with inside(self.net["router"]):
                ip(f"link add {name} type veth peer name eth0 netns /proc/{os.getpid()}/fd/{self.net[name]}\n"
                   f"addr add 10.0.{number}.1/24 dev {name}\nlink set dev {name} up")
            with inside(self.net[name]):
                ip(f"addr add 10.0.{number}.2/24 dev eth0\nlink set eth0 up\nroute add default via 10.0.{number}.1")
        self.run("router", "sysctl", "-q", "net.ipv4.ip_forward=1", "net.ipv4.fib_multipath_hash_policy=1",
                 "net.ipv4.conf.all.rp_filter=0", *(f"net.ipv4.conf.{name}.rp_filter=0" for name in GTMS))
        self.regions.append("eu-west")
        edge = self.add_edge("eu-west-1", "eu-west", EDGE, [])
        del edge.config["pools"], edge.config["admin"]
        edge.config["services"][0]["routes"] = [{"path": {"prefix": "/"}, "respond": {"status": 200}}]
        for name, address in GTMS.items():
            config = self.add_gtm(name).config
            config["cluster"]["listen"] = f"{address}:{self.ports.gossip}"
            config["regions"][0]["addresses"] = [f"{EDGE}/32"]
            config["dns"] |= {"listen": ["0.0.0.0:53", "[::]:53"], "nsid": name}
        (folder / "zone").write_text(ZONE.format(gtm_1=ANYCAST, gtm_2=ANYCAST))

    def _seeds(self) -> list[str]:
        return list(GTMS.values())

    def run(self, host: str, *words: object, **more) -> str:
        with inside(self.net[host]):
            return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True, **more).stdout

    def spawn(self, host: str, *words: object, **more) -> subprocess.Popen:
        with inside(self.net[host]):
            process = self.stack.enter_context(subprocess.Popen(words, start_new_session=True, **more))
        self.stack.callback(self.end, process)
        return process

    @staticmethod
    def end(process: subprocess.Popen) -> None:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGTERM)
            process.wait()

    def start(self) -> "Anycast":
        self.start_bird("router", ROUTER_CONF)
        for program in self.programs:
            program.write_config()
            self.start_member(program.name)
        for name, address in GTMS.items():
            self.start_bird(name, (SHIPPED / "bird.conf").read_text().replace("192.0.2.53", address)
                            .replace("192.0.2.1", address[:-1] + "1"))
            self.start_check(name)
        return self

    def start_member(self, name: str) -> None:
        with inside(self.net[name if name in GTMS else "router"]):
            (self.gtms | self.edges)[name].start()

    def start_bird(self, host: str, conf: str) -> None:
        (self.folder / f"{host}.bird").write_text(conf)
        self.spawn(host, "bird", "-f", "-c", self.folder / f"{host}.bird", "-s", self.folder / f"{host}.ctl")

    @staticmethod
    def command(key: str) -> list[str]:
        return dict(UNIT)[key].replace("/usr/local/sbin", str(SHIPPED)).split()

    def start_check(self, gtm: str) -> None:
        self.checks[gtm] = self.spawn(gtm, *self.command("ExecStart"), env=os.environ | SETTINGS)

    def stop_check(self, gtm: str) -> None:
        self.end(self.checks[gtm])
        self.run(gtm, *self.command("ExecStopPost"), env=os.environ | SETTINGS)

    def announced(self) -> set[str]:
        route = self.run("router", "ip", "route", "show", SETTINGS["ANYCAST_PREFIX"])
        return {name for name, address in GTMS.items() if f"via {address} " in route}

    def state_of(self, member: str, at: str) -> str:
        with inside(self.net[at]):
            return next(each["state"] for each in self.status(at)["view"]["members"] if each["name"] == member)

    def query(self, is_tcp: bool) -> str:
        """Sends one query from a new port, without a retry. Returns the GTM that answered."""
        query = dns.message.make_query(WWW, "A", options=[dns.edns.GenericOption(dns.edns.NSID, b"")])
        with inside(self.net["client"]):
            if is_tcp:
                response = dns.query.tcp(query, ANYCAST, timeout=10)
            else:
                with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
                    sock.settimeout(10)
                    sock.sendto(query.to_wire(), (ANYCAST, 53))
                    wire, source = sock.recvfrom(4096)
                assert source == (ANYCAST, 53)
                response = dns.message.from_wire(wire)
        assert [record.address for rrset in response.answer for record in rrset] == [EDGE]
        return next(option.to_wire().decode() for option in response.options if option.otype == dns.edns.NSID)

    def is_served_by(self, *gtms: str) -> None:
        until(lambda: self.announced() == set(gtms), f"the router has the routes of {gtms}", 90, 0.2)
        for is_tcp in False, True:
            assert {self.query(is_tcp) for _ in range(40)} == set(gtms)

    @contextlib.contextmanager
    def loses_no_query(self):
        """A route change resets a TCP connection that it moves to the other GTM. A resolver then connects again."""
        outcomes, done = collections.Counter(), threading.Event()

        def send():
            while not done.wait(0.01):
                try:
                    outcomes[self.query(False)] += 1
                    try:
                        self.query(True)
                    except (ConnectionResetError, BrokenPipeError):
                        self.query(True)
                except Exception as error:
                    outcomes[repr(error)] += 1

        thread = threading.Thread(target=send)
        thread.start()
        try:
            yield outcomes
        finally:
            done.set()
            thread.join()
        assert outcomes and set(outcomes) <= set(GTMS), json.dumps(outcomes)


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        site = Anycast(tmp_path_factory.mktemp("anycast"), stack)
        stack.callback(site.stop)
        yield site.start()


@pytest.fixture
def site(running):
    running.is_served_by(*GTMS)
    return running


@pytest.mark.parametrize("how", ["kill", "stop"])
def test_a_gtm_that_has_exited_is_withdrawn_until_it_is_back(site, how):
    getattr(site.gtms["gtm-1"], how)()
    site.is_served_by("gtm-2")
    site.start_member("gtm-1")
    site.is_served_by(*GTMS)


def test_a_hung_gtm_is_withdrawn_until_it_continues(site):
    site.gtms["gtm-2"].signal(signal.SIGSTOP)
    try:
        site.is_served_by("gtm-1")
    finally:
        site.gtms["gtm-2"].signal(signal.SIGCONT)
    site.is_served_by(*GTMS)


def test_a_planned_stop_loses_no_query(site):
    unit = dict(UNIT)
    assert unit["PartOf"] == unit["WantedBy"] == "meridian-gtm.service" and unit["PartOf"] in unit["After"].split()
    with site.loses_no_query() as outcomes:
        until(lambda: outcomes["gtm-1"], "it has traffic")
        site.stop_check("gtm-1")
        assert site.gtms["gtm-1"].stop() == 0
        site.is_served_by("gtm-2")
        site.start_member("gtm-1")
        site.start_check("gtm-1")
        site.is_served_by(*GTMS)


def test_a_gtm_that_is_cut_off_from_the_cluster_stays_announced(site):
    cut = f"th dport {site.ports.gossip} drop; th sport {site.ports.gossip} drop;"
    site.run("gtm-2", "nft", f"add table inet cut {{ chain in {{ type filter hook input priority 0; {cut} }}; }}")
    try:
        with site.loses_no_query() as outcomes:
            until(lambda: site.state_of("gtm-2", at="gtm-1") == "dead", "the cluster has lost it", 90, 0.5)
            until(lambda: site.state_of("gtm-1", at="gtm-2") != "alive", "it has lost the cluster", 90, 0.5)
            n_answers = outcomes["gtm-2"]
            until(lambda: outcomes["gtm-2"] > n_answers + 200, "it answers for longer than a withdrawal takes", 90)
        site.is_served_by(*GTMS)
    finally:
        site.run("gtm-2", "nft", "delete table inet cut")


def test_systemd_accepts_the_unit(tmp_path):
    unit = tmp_path / "meridian-anycast.service"
    unit.write_text((SHIPPED / unit.name).read_text().replace("/usr/local/sbin", str(SHIPPED)))
    verified = subprocess.run(["systemd-analyze", "verify", unit], capture_output=True, text=True)
    assert verified.returncode == 0 and unit.name not in verified.stderr, verified.stderr
