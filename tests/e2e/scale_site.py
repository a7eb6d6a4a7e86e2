# SPDX-License-Identifier: Apache-2.0
"""A cluster in which every edge has thousands of services, and the GTM steers one name for each."""
import json
import signal

import dns.message
import dns.query

from cluster import ZONE_NAME
from origin import Origin, plain
from rescue_site import Rescuing
from wait import until

DEADLINE_S = 180


def service(number: int) -> str:
    return f"service-{number:05d}"


def host(number: int) -> str:
    return f"s{number}.{ZONE_NAME}"


class ManyServices(Rescuing):
    """Names fail over in the order of `sizes`. The last service uses the last pool, whose origin is
    `last_origins[region]`. All other pools have the region's usual origin and no health check."""

    def __init__(self, folder, sizes: dict[str, int], n_services: int, n_pools: dict[str, int]):
        super().__init__(folder, sizes)
        self.last = n_services - 1
        self.last_origins = {region: Origin(f"{region}-origin-last") for region in sizes}
        for region, origin in self.last_origins.items():
            origin.answers["/health"] = plain("ok\n")
            origin.answers["/"] = plain(f"region={region}-origin-last\n")
            self.origins[origin.name] = origin
        for edge in self.edges.values():
            region, checked = edge.config["node"]["region"], edge.config["pools"][0]
            pools = [{"name": f"pool-{number}", "origins": [dict(checked["origins"][0])]}
                     for number in range(n_pools[region] - 1)]
            pools.append(checked | {"origins": [{"address": self.last_origins[region].address}]})
            checked["health_check"]["interval"] = "1s"
            edge.config.update(workers=1, pools=pools, services=[
                {"name": service(number), "hosts": [host(number)],
                 "routes": [{"path": {"prefix": "/"}, "proxy": {"pool": pools[(number - n_services) % len(pools)]["name"]}}]}
                for number in range(n_services)])
        self.gtm = self.gtms["gtm-1"]
        self.gtm.config["dns"]["zones"][0]["steer"] = [
            {"name": host(number), "service": service(number), "policy": "failover", "regions": list(sizes),
             "ttl": "5s", "answers": 8} for number in range(n_services)]
        for program in self.programs:  # JSON is YAML, and much faster to write
            program.write_config = lambda each=program: each.path.write_text(json.dumps(each.config))

    def answered(self, number: int) -> set[str]:
        """The edges whose addresses the GTM gives for a service."""
        answer = dns.query.tcp(dns.message.make_query(host(number), "A"), self.address["gtm-1"], 60, self.ports.dns)
        addresses = {record.address for records in answer.answer for record in records}
        return {name for name in self.edges if self.address[name] in addresses}

    def edges_in(self, region: str) -> set[str]:
        return {edge.name for edge in self.edges_of(region)}

    def wait_for_answer(self, number: int, region: str) -> None:
        until(lambda: self.answered(number) == self.edges_in(region), f"{host(number)} resolves to {region}",
              DEADLINE_S, 0.2)

    def check_failover_and_restart(self, home: str, other: str) -> None:
        """Fails the last service in `home`, then restarts the GTM while no edge can answer it."""
        for number in (0, 767, 768, self.last // 2, self.last - 1, self.last):
            self.wait_for_answer(number, home)
        remembered = self.gtm.folder / "identity" / "remembered"
        saved_ns = until(lambda: remembered.stat().st_mtime_ns, "the GTM saves its state", DEADLINE_S)
        self.last_origins[home].stop()
        self.wait_for_answer(self.last, other)
        self.wait_for_answer(self.last - 1, home)
        for edge in self.edges_in(home):
            until(lambda: self.served_by("/", edge, Host=host(self.last)) == other, f"{edge} rescues", DEADLINE_S)

        until(lambda: remembered.stat().st_mtime_ns != saved_ns, "the GTM saves the change", DEADLINE_S)
        self.gtm.stop()
        for edge in self.edges.values():
            edge.signal(signal.SIGSTOP)
        try:
            self.gtm.start()
            self.wait_for_answer(self.last, other)
            self.wait_for_answer(self.last - 1, home)
        finally:
            for edge in self.edges.values():
                edge.signal(signal.SIGCONT)
