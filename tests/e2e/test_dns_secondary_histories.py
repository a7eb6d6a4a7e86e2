# SPDX-License-Identifier: Apache-2.0
"""BIND and the GTM are secondaries of the same primaries, and must serve the same serial after each step of a random
history. Each zone has its own history. MERIDIAN_SEEDS selects others."""
import contextlib
import random
import socket
import subprocess

import pytest

from ports import free_port
from scripted_primary import ScriptedPrimary, Version, notify, secondary_site, served_serial
from seeds import seeds
from wait import until

N_ZONES, N_STEPS, HALF = 36, 3, 1 << 31
# Every NOTIFY of a "polled" or "expiring" zone is lost. Only NOTIFY refreshes a "notified" one.
TIMERS = {"polled": "2 2 3600", "notified": "3600 3600 86400", "expiring": "2 2 4"}


def is_newer(serial: int, other: int | None) -> bool:
    return other is None or 0 < (serial - other) % (1 << 32) < HALF


def outcomes(serial: int | None, versions: list[Version], expires: bool) -> set[int | None]:
    """The serials at which a secondary can come to rest, whatever the order of the primaries."""
    working = [version.serial for version in versions if not version.fault]
    ends, seen, todo = set(), set(), [serial]
    while todo:
        at = todo.pop()
        if at in seen:
            continue
        seen.add(at)
        newer = [each for each in working if is_newer(each, at)]
        todo += newer + [None] * expires  # on a busy host, even a confirmed zone may expire
        is_confirmed = at is None or any(version.serial == at and version.fault != "refuses" for version in versions)
        if not newer and (is_confirmed or not expires):
            ends.add(at)
    return ends


class History:
    def __init__(self, rng: random.Random, number: int):
        self.kind = list(TIMERS)[number % len(TIMERS)]
        self.zone, self.rng = f"{self.kind}-{number}.test", rng
        self.serial: int | None = rng.choice([1, 2027010101, HALF - 2, (1 << 32) - 2])
        self.versions = [Version(self.serial, TIMERS[self.kind])] * rng.randint(1, 3)
        self.log: list = [self.serial]

    def _changed(self, version: Version) -> Version:
        base = version.serial if self.serial is None else self.serial
        change = self.rng.choice([None, None, 0, 1, 3, 1000, HALF - 1, HALF, -1, -1000])
        serial = version.serial if change is None else (base + change) % (1 << 32)
        return Version(serial, version.timers, self.rng.choice(["", "", "", "", "refuses", "cuts"]))

    def step(self) -> None:
        """Skips changes whose result depends on timing."""
        while True:
            versions = [self._changed(version) for version in self.versions]
            ends = outcomes(self.serial, versions, self.kind == "expiring")
            if len(ends) == 1:
                self.versions, self.serial = versions, ends.pop()
                self.log += [[(version.serial, version.fault) for version in versions], self.serial]
                return


@contextlib.contextmanager
def bind_secondary(folder, histories: list[History], primaries: list[ScriptedPrimary]):
    port = free_port()
    listed = [f"{primary.host} port {primary.port};" for primary in primaries]
    (folder / "named.conf").write_text(f"""controls {{}};
        options {{ directory "{folder}"; pid-file none; session-keyfile none; recursion no; notify no; dnssec-validation no;
            listen-on port {port} {{ 127.0.0.1; }}; listen-on-v6 {{ none; }}; min-refresh-time 1; min-retry-time 1;
            serial-query-rate 1000; transfers-in 100; transfers-per-ns 100; }};
        """ + "".join(f"zone {each.zone} {{ type secondary; primaries {{ {' '.join(listed[:len(each.versions)])} }}; }};\n"
                      for each in histories))
    with open(folder / "named.log", "wb") as log:
        named = subprocess.Popen(["named", "-g", "-n1", "-c", folder / "named.conf"], stdout=log, stderr=log)
    try:
        until(lambda: socket.create_connection(("127.0.0.1", port)).close() is None, "named listens", 60)
        yield port
    finally:
        named.kill()
        named.wait()


def await_agreement(histories: list[History], primaries: list[ScriptedPrimary], ports: dict[str, int]) -> None:
    def has_settled(history: History, server: str) -> bool:
        """A serial that must stay counts once the server has asked again. BIND asks over UDP, and the GTM over TCP."""
        serial, senders = served_serial(ports[server], history.zone), primaries[:len(history.versions)]
        n_asked = sum(each.asked[history.zone, "SOA", "udp" if server == "BIND" else "tcp"] for each in senders)
        if serial == history.serial and n_asked > len(senders):
            return True
        if history.kind == "notified" or serial is None:  # without data, BIND waits for a minute
            notify(ports[server], history.zone, senders[-1].host)
        return False

    waiting = [(history, server) for history in histories for server in ports]

    def all_have_settled() -> bool:
        waiting[:] = [each for each in waiting if not has_settled(*each)]
        assert not waiting, "; ".join(f"{server} has {served_serial(ports[server], each.zone)} of {each.zone} after {each.log}"
                                      for each, server in waiting)
        return True

    until(all_have_settled, "both secondaries serve the expected serials", 60, 0.5)


@pytest.mark.parametrize("seed", seeds([1]))
def test_the_gtm_follows_its_primaries_as_bind_does(tmp_path, seed):
    rng = random.Random(seed)
    histories = [History(rng, number) for number in range(N_ZONES)]
    with contextlib.ExitStack() as stack:
        primaries = [stack.enter_context(ScriptedPrimary(f"127.0.0.{2 + i}")) for i in range(3)]

        def publish() -> None:
            for i, primary in enumerate(primaries):
                primary.zones = {each.zone: each.versions[i] for each in histories if i < len(each.versions)}
                primary.asked.clear()

        publish()
        site = stack.enter_context(secondary_site(tmp_path, {each.zone: primaries[:len(each.versions)] for each in histories}))
        ports = {"GTM": site.port, "BIND": stack.enter_context(bind_secondary(tmp_path, histories, primaries))}
        await_agreement(histories, primaries, ports)
        for _ in range(N_STEPS):
            for history in histories:
                history.step()
            publish()
            await_agreement(histories, primaries, ports)
