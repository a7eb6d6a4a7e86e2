# SPDX-License-Identifier: Apache-2.0
"""A group of real edges behind the relay, and what is done to it: the scenarios of tests/sim/scenario.c."""
import collections
import contextlib
import datetime
import itertools
import json
import os
import pathlib
import random
import re
import socket
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
import program  # noqa: E402
from relay import Relay  # noqa: E402
from wait import until  # noqa: E402

PORT, EDGES_A_REGION, N_SEEDS = 7946, 5, 2
WARM_S = 60    # as the simulator's `peace`
RTT_CHECK_S = 64  # edges check their RTTs between regions this often (cluster/channel/region_rtt_channel.c)
BOUND_S = 30   # who does not know by then counts with this time
ECHO_S = 15    # so long one death may still be told
CALM_PACKETS_PER_S, CALM_S = 18, 15  # from each
FORGET_S = 25  # five half-lives of a member's lag (cluster/swim/swim.c)
GONE_ONE_OF = 5  # at most, at a time
DEATH = re.compile(r"^(\S+) \w+ cluster\.member member=edge-(\d+) .* from=(?:alive|suspect) to=dead", re.M)
SUSPICION = re.compile(r"^(\S+) \w+ cluster\.member member=edge-(\d+) .* to=suspect", re.M)
COUNTER = re.compile(r"^meridian_cluster_(\w+)_total (\d+)", re.M)


def address(host: int) -> str:
    return f"10.0.0.{host + 1}"


class Group:
    def __init__(self, folder: pathlib.Path, relay: Relay, n_members: int, preset: str):
        self.relay, self.hosts = relay, range(n_members)
        self.outages: list[tuple[int, float, float]] = []  # host, from, until
        self.gone: dict[int, float] = {}  # since
        self.exits_ms: list[int] = []
        program.run_tool("meridianctl", "cluster", "init", folder / "keys")
        self.edges = [self.admit(folder, host, preset) for host in self.hosts]

    def admit(self, folder: pathlib.Path, host: int, preset: str) -> program.Program:
        name, region = f"edge-{host}", f"region-{host // EDGES_A_REGION}"
        program.run_tool("meridianctl", "cluster", "admit", folder / "keys", "--name", name, "--region", region,
                         "--role", "edge", "--out", folder / name / "identity")
        edge = program.Program(name, "meridian-edge", {
            "node": {"name": name, "region": region, "addresses": [address(host)]},
            "cluster": {"listen": f"{address(host)}:{PORT}",
                        "join": [f"{address(seed)}:{PORT}" for seed in range(N_SEEDS)],
                        "keyring": str(folder / "keys/cluster.keys"), "identity": str(folder / name / "identity"),
                        "timing": {"preset": preset}},
            "admin": {"socket": str(folder / name / "admin.sock")},
            "process": {"upgrade_socket": str(folder / name / "takeover.sock")},
            "workers": 1,
            "listeners": [{"name": "http", "address": f"{address(host)}:8080"}],
            "services": [{"name": "web", "hosts": ["www.meridian.example"],
                          "routes": [{"path": {"prefix": "/"}, "respond": {"status": 200}}]}],
        }, folder)
        edge.prefix = self.relay.prefix(address(host))
        return edge

    def calm_down(self, n_running: int) -> None:
        for _ in range(CALM_S):
            before = self.relay.counts()["carried"]
            time.sleep(1)
            if self.relay.counts()["carried"] - before < CALM_PACKETS_PER_S * n_running:
                return

    def start(self) -> None:
        """A region at a time: a crowd that joins on few cores starves, and takes that for deaths."""
        for n_running, edge in enumerate(self.edges, 1):
            edge.start()
            if n_running % EDGES_A_REGION == 0:
                self.calm_down(n_running)
        for host in self.hosts:
            until(lambda: self.ask(host, "GET /status").count('"alive"') == len(self.hosts), "all know all", 120, 0.5)
        until(lambda: not self.rest(RTT_CHECK_S).get("facts_used"), "no edge publishes new facts", 15 * RTT_CHECK_S)

    def close(self) -> None:
        for edge in self.edges:
            edge.kill()

    # -- asking --------------------------------------------------------------------------------

    def ask(self, host: int, request: str) -> str:
        with socket.socket(socket.AF_UNIX) as admin:
            admin.settimeout(BOUND_S)
            admin.connect(self.edges[host].config["admin"]["socket"])
            admin.sendall(f"{request} HTTP/1.0\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n".encode())
            head, _, body = admin.makefile("rb").read().decode().partition("\r\n\r\n")
        assert " 200 " in head, head + body
        return body

    def seen(self, host: int, by: int, key: str) -> object:
        """One word of a view. To parse all of it would take longer than news does."""
        found = re.search(rf'"name": ?"edge-{host}".*?"{key}": ?([^,]+)', self.ask(by, "GET /status"), re.S)
        return found and json.loads(found[1])

    def logged(self, what: re.Pattern, by: int, from_byte: int = 0) -> list[tuple[int, float]]:
        """Of whom, and when."""
        return [(int(host), datetime.datetime.fromisoformat(at).timestamp() + 0.0005)  # the log cuts to ms
                for at, host in what.findall(self.edges[by].log(), from_byte)]

    def counts(self) -> collections.Counter:
        counts = self.relay.counts()
        for host in self.hosts:
            counts.update({name: int(n) for name, n in COUNTER.findall(self.ask(host, "GET /metrics"))})
        return counts

    def others(self, host: int) -> list[int]:
        return [other for other in self.hosts if other != host and other not in self.gone]

    def false_deaths(self, since: float) -> int:
        """Once for all who hear of it."""
        def troubled(host: int, at: float) -> bool:
            return any(host == gone and began - 0.001 <= at <= ended + ECHO_S for gone, began, ended in self.outages)

        wrong = sorted((host, at) for by in self.hosts for host, at in self.logged(DEATH, by)
                       if at > since and not troubled(host, at) and not troubled(by, at))
        return sum(host != before or at - before_at > ECHO_S
                   for (before, before_at), (host, at) in itertools.pairwise([(None, 0), *wrong]))

    # -- scenarios -----------------------------------------------------------------------------

    def rest(self, lasts_s: int) -> dict[str, float]:
        """What the relay and the members count, a second and member."""
        began, before = time.monotonic(), self.counts()
        time.sleep(lasts_s)
        member_s = (time.monotonic() - began) * len(self.hosts)
        return {name: round(n / member_s, 4) for name, n in sorted((self.counts() - before).items())}

    def news(self, host: int) -> tuple[int, int]:
        """ms until all know of a drain, at least and at most. No log tells, so they are asked in turn."""
        draining = not self.seen(host, host, "draining")
        left = collections.deque(self.others(host))
        began = unknown_at = time.monotonic()
        self.ask(host, f"POST /drain?on={draining:d}")
        while left and (asked_at := time.monotonic()) < began + BOUND_S:
            by = left.popleft()
            if self.seen(host, by, "draining") != draining:
                left.append(by)
                unknown_at = asked_at
                time.sleep(0.002)
        known_at = time.monotonic()
        time.sleep(random.uniform(1, 1.5))
        return round((unknown_at - began) * 1000), round((known_at - began) * 1000)

    def lose(self, host: int, silently: bool) -> tuple[int, int, int]:
        """ms until the first knows, until all do, and until the first suspects it."""
        read_to = {by: self.edges[by].log_path.stat().st_size for by in self.others(host)}

        def logged_ms(what: re.Pattern, by: int) -> list[int]:
            return [round((at - began) * 1000) for whom, at in self.logged(what, by, read_to[by])
                    if whom == host and at >= began]

        def known_ms(by: int) -> int:
            while not (ms := logged_ms(DEATH, by)) and time.time() < began + BOUND_S:
                time.sleep(0.3)
            return min(ms, default=BOUND_S * 1000)

        began = self.gone[host] = time.time()
        if silently:
            self.relay.cut([address(host)], list(map(address, self.hosts)))
        else:
            self.edges[host].kill()
            self.exits_ms.append(round((time.time() - began) * 1000))
        known = [known_ms(by) for by in read_to]
        self.edges[host].kill()
        self.relay.heal()
        time.sleep(random.uniform(1, 1.5))
        return min(known), max(known), min(known + [ms for by in read_to for ms in logged_ms(SUSPICION, by)])

    def bring_back(self) -> None:
        while self.gone:
            host, began = self.gone.popitem()
            self.edges[host].start()
            time.sleep(0.5)
            for by in self.others(host):
                until(lambda: self.seen(host, by, "state") == "alive", f"edge-{host} is back", 120, 0.3)
            self.outages.append((host, began, time.time()))

    def lose_many(self, n_trials: int, silently: bool) -> list[tuple[int, int, int]]:
        """Nobody comes back just before a silence: all greet him at once, lag on few cores, and who lags is patient."""
        trials = []
        while n := min(n_trials - len(trials), max(len(self.hosts) // GONE_ONE_OF, 1)):
            time.sleep(FORGET_S if silently and trials else 5)
            trials += [self.lose(host, silently) for host in random.sample(self.hosts[N_SEEDS:], n)]
            self.bring_back()
        return trials

    def measure(self, loss_pct: int, n_trials: int, rest_s: int) -> dict:
        self.relay.set_loss(loss_pct)
        self.exits_ms = []
        began, before = time.time(), self.relay.counts()
        time.sleep(WARM_S)
        found = {
            "date": str(datetime.date.today()),
            "rest_s": rest_s,
            "rest": self.rest(rest_s),
            "news": [self.news(random.choice(self.hosts)) for _ in range(n_trials)],
            "silent": self.lose_many(n_trials, silently=True),
            "kill": self.lose_many(n_trials, silently=False),
            "exit": self.exits_ms,
        }
        counts = self.relay.counts() - before
        return found | {"false_deaths": self.false_deaths(began),
                        "member_hours": round((time.time() - began) * len(self.hosts) / 3600, 1),
                        "relay_late_ms": round(counts["late_s"] / counts["carried"] * 1000, 2),
                        "load": round(os.getloadavg()[1], 1)}


@contextlib.contextmanager
def formed(build: pathlib.Path, net: str, n_members: int):
    """From now on we and the edges come before the machine's other work, or the wait for a core is measured."""
    program.BIN = build / "bin"
    os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(1))
    with (tempfile.TemporaryDirectory(dir="/dev/shm") as folder,  # a hundred machines share no disk
          contextlib.closing(Relay(list(map(address, range(n_members))), net)) as relay,
          contextlib.closing(Group(pathlib.Path(folder), relay, n_members, "lan" if net == "lan" else "wan")) as group):
        group.start()
        yield group
