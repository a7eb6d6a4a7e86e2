#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""What a view of many edges costs a real GTM. Played speakers tell it of regions of 200 edges with 20 services,
all steered, and of their load.

    MERIDIAN_BIN=build/release/bin tests/bench/cluster_view.py REGIONS
"""
import collections
import os
import pathlib
import socket
import struct
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from cluster import ZONE_NAME, Cluster  # noqa: E402
from member_peer import ROSTER, Peer, field, roster_row  # noqa: E402
from wait import until  # noqa: E402

N_EDGES, N_PAGES, N_VIEWS = 200, 32, 12
SERVICES = [f"service-{number:02}" for number in range(20)]
POST, SPEAKS, TOTAL = 6, b"\3", 10


class Speaker(Peer):
    def __init__(self, cluster: Cluster, region: int):
        super().__init__(cluster.admit(f"speaker-{region}", f"r{region}", "edge"), cluster.keys / "cluster.keys")
        self.listener = socket.create_server((f"127.{cluster.octet}.9.{region + 1}", 0))  # not to be refused
        self.pages = [b"".join(field(1, name.encode()) for name in SERVICES)] * N_PAGES
        for edge in range(N_EDGES):
            node = field(3, bytes([10, region, 0, edge])) + field(4, 1000) + field(5, b"1.0.0")
            self.pages[edge % N_PAGES] += roster_row(os.urandom(8), f"r{region}-{edge}", node, b"\1" * len(SERVICES))

    def join(self, gtm: tuple[str, int]) -> None:
        self.dial(gtm)
        self.say(self.gossip([self.alive(1, self.listener.getsockname())], [self.fact(POST, SPEAKS)] +
                             [self.fact(ROSTER + number, page) for number, page in enumerate(self.pages)]))

    def tell_load(self) -> None:
        marks = struct.pack(f"<{len(SERVICES)}I", *range(len(SERVICES)))
        self.is_ended()
        self.say(field(1, TOTAL) + field(12, field(1, 5000 + self.counter) + field(2, 5) + field(3, marks) +
                                         field(4, bytes([50] * len(SERVICES)))))


def measure(cluster: Cluster, n_regions: int) -> None:
    gtm = cluster.add_gtm("gtm-1")
    gtm.config["cluster"]["timing"] = {"suspicion_min": "60s"}  # they answer no probe
    gtm.config["regions"] = [{"name": f"r{region}", "location": {"latitude": region, "longitude": region},
                              "addresses": [f"10.{region}.0.0/16"]} for region in range(n_regions)]
    gtm.config["dns"]["zones"][0]["steer"] = [{"name": f"{name}.{ZONE_NAME}", "service": name} for name in SERVICES]
    gtm.write_config()
    speakers = [Speaker(cluster, region) for region in range(n_regions)]
    gtm.start()
    for n_joined, speaker in enumerate(speakers, 1):
        speaker.join((cluster.address["gtm-1"], cluster.ports.gossip))
        until(lambda: cluster.metric("gtm-1", "meridian_cluster_messages_in_total") >= n_joined,
              "the GTM has heard him")

    def reading() -> tuple[float, dict[str, float]]:
        for speaker in speakers:
            speaker.tell_load()
        used_ms = collections.Counter()
        for thread in pathlib.Path(f"/proc/{gtm.process.pid}/task").iterdir():
            used_ms[(thread / "comm").read_text().strip()] += int((thread / "schedstat").read_text().split()[0]) / 1e6
        return cluster.metric("gtm-1", "meridian_cluster_views_total"), used_ms

    def after(n_views: float) -> tuple[float, dict[str, float]]:
        return until(lambda: (now := reading())[0] >= n_views and now, "views are made", pause_s=1)
    first, before = after(reading()[0] + 3)
    last, then = after(first + N_VIEWS)
    print(len(cluster.status("gtm-1")["view"]["members"]), "members; ms of processor time a view:",
          ", ".join(f"{thread} {(then[thread] - ms) / (last - first):.1f}" for thread, ms in before.items()))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        played = Cluster(pathlib.Path(folder))
        try:
            measure(played, int(sys.argv[1]))
        finally:
            played.stop()
