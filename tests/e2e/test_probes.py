# SPDX-License-Identifier: Apache-2.0
"""Regions as they look from outside. At the public address of ap-southeast stands a process that is no member, so
that what clients meet and what the cluster hears can be stopped one without the other."""
import contextlib
import copy
import signal

import pytest

from clients import dig
from cluster import CLIENTS, WWW, Cluster
from origin import Origin, plain
from ports import free_port
from program import Program, run_tool
from wait import until

FAR = "ap-southeast"
SOON_BACK = {"health": {"failback_delay": "1s", "slow_start": "0s", "flap_half_life": "0s"}}
# With it, no handshake with our certificates succeeds.
NO_ECDSA = "openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\nSignatureAlgorithms = RSA-PSS+SHA256\n"


def steered(gtm: Program) -> list[dict]:
    return gtm.config["dns"]["zones"][0]["steer"]


class Probed(Cluster):
    def __init__(self, folder):
        super().__init__(folder)
        for region, size in {"eu-west": 2, "us-east": 1, FAR: 1}.items():
            self.add_region(region, size)
        for edge in self.edges.values():
            edge.config["workers"] = 1
            edge.config["pools"][0]["health_check"].update(interval="1s", timeout="10s")
        member = self.edges[f"{FAR}-1"].config
        front = {key: copy.deepcopy(member[key]) for key in ("node", "workers", "listeners", "pools", "services")}
        self.front = Program("front", "meridian-edge", front, folder)
        member["listeners"][1]["address"] = f"{self.address[f'{FAR}-1']}:{free_port()}"
        del member["listeners"][0]
        for name in "gtm-1", "gtm-2":
            gtm = self.add_gtm(name)
            gtm.config["steering"] = SOON_BACK
            steered(gtm)[0].update(ttl="1s", probe={"port": self.ports.https, "path": "/probe", "interval": "500ms", "vantage_points": 5,
                                                    "ca": str(self.authority.ca)})
        (folder / "openssl.cnf").write_text(NO_ECDSA)
        self.gtms["gtm-2"].prefix = ["env", f"OPENSSL_CONF={folder}/openssl.cnf"]
        for program in self.programs:
            program.write_config()

    def failures(self, member: str, region: str) -> set[int | None]:
        return {probe["failed"] for probe in self.status(member)["probes"] if probe["region"] == region}

    def keeps_its_clients(self, region: str) -> list[bool]:
        return [self.region_for(CLIENTS[region], gtm) == region for gtm in self.gtms]

    def stays_up(self, region: str) -> None:
        """For as long as it takes to look at it twenty times."""
        origin = self.origins[f"{region}-origin-1"]
        enough, kept = len(origin.requests("/probe")) + 20, []
        until(lambda: kept.extend(self.keeps_its_clients(region)) or len(origin.requests("/probe")) >= enough,
              "it is looked at", pause_s=0.2)
        assert kept and all(kept)

    def state(self, edge: str, gtm: str = "gtm-1") -> tuple[str, str]:
        member = {member["name"]: member for member in self.status(gtm)["view"]["members"]}[edge]
        return member["state"], member["services"][0]["health"]


@contextlib.contextmanager
def stopped(program: Program):
    program.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        program.signal(signal.SIGCONT)


@pytest.fixture(scope="module")
def started(tmp_path_factory):
    cluster = Probed(tmp_path_factory.mktemp("probed"))
    try:
        cluster.front.start()
        yield cluster.start()
        for program in cluster.gtms["gtm-1"], cluster.edges["us-east-1"]:
            assert program.stop() == 0, program.log()[-4000:]
    finally:
        cluster.front.shut_down()
        cluster.stop()


@pytest.fixture
def cluster(started):
    for region in started.regions:
        until(lambda: started.failures("gtm-1", region) == {0}, f"{region} is seen")
    return started.settle()


def test_edges_ask_other_regions_as_a_client_would(cluster):
    until(lambda: {(sight["region"], sight["failed"]) for sight in cluster.status("us-east-1")["probes"]}
          == {("eu-west", 0), (FAR, 0)}, "it sees both")
    seen = cluster.origins["eu-west-origin-1"].requests("/probe")[0]
    assert (seen.header("Meridian-Probe"), seen.header("X-Forwarded-Proto")) == ("1", "https")


def test_one_vantage_point_alone_takes_nothing_out(cluster):
    until(lambda: cluster.failures("gtm-2", FAR) == {3}, "one cannot shake hands")
    cluster.stays_up(FAR)


def test_one_silent_edge_is_not_its_region(cluster):
    with stopped(cluster.edges["eu-west-1"]):
        until(lambda: cluster.state("eu-west-1")[0] == "dead", "it is dead", 180)
        assert all(cluster.keeps_its_clients("eu-west"))


def test_a_region_whose_gossip_is_silent_stays_up_while_it_serves(cluster):
    with stopped(cluster.edges[f"{FAR}-1"]):
        until(lambda: all(cluster.state(f"{FAR}-1", gtm)[0] == "dead" for gtm in cluster.gtms), "it is dead", 180)
        cluster.stays_up(FAR)
        with stopped(cluster.front):
            until(lambda: not any(cluster.keeps_its_clients(FAR)), "now nothing speaks for it")


def test_a_region_that_is_healthy_but_unreachable_is_taken_out_and_comes_back(cluster):
    with stopped(cluster.front):
        until(lambda: not any(cluster.keeps_its_clients(FAR)), "its clients go elsewhere")
        assert cluster.state(f"{FAR}-1") == ("alive", "up")
        until(lambda: cluster.metric("us-east-1", "meridian_probe_targets_failing") == 1, "it is counted")
        assert cluster.edges["us-east-1"].says(f"probe.fails service=web region={FAR}")
    until(lambda: all(cluster.keeps_its_clients(FAR)), "they are back", 60)


@pytest.mark.parametrize("has_cluster", [True, False])
def test_static_regions_are_probed(empty_cluster, has_cluster):
    cluster = empty_cluster
    first, second = (f"127.{cluster.octet}.9.{number}" for number in (1, 2))
    cluster.origins = {address: Origin(address, address, cluster.ports.http) for address in (first, second)}
    gtm = cluster.add_gtm("gtm-1")
    gtm.config["steering"] = SOON_BACK
    if not has_cluster:
        del gtm.config["cluster"]
    gtm.config["regions"] = [{"name": "a", "static_addresses": [first]}, {"name": "b", "static_addresses": [second]}]
    steered(gtm)[0].update(policy="failover", ttl="1s")
    gtm.write_config()
    gtm.start()
    answer = lambda: dig(cluster.dns("gtm-1"), WWW).addresses
    cluster.origins[first].answers["/"] = plain("", "404 Not Found")
    assert answer() == [first]

    steered(gtm)[0]["probe"] = {"scheme": "http", "port": cluster.ports.http, "interval": "100ms"}
    gtm.write_config()
    gtm.signal(signal.SIGHUP)
    until(lambda: answer() == [second], "it fails over")
    assert cluster.status("gtm-1")["probes"][0]["reason"] == "status 404"
    cluster.origins[first].answers["/"] = plain("", "302 Found")
    until(lambda: answer() == [first], "and back", 60)

    for origin in cluster.origins.values():
        origin.answers["/"] = plain("", "401 Unauthorized")
    until(lambda: [entry["in_dns"] for entry in cluster.status("gtm-1")["addresses"]["failing"]] == [True, True],
          "a probe that fails everywhere removes nothing")
    until(lambda: answer() == [first], "the primary stays")
    assert gtm.stop() == 0, gtm.log()


def test_a_probe_that_makes_no_sense_is_refused(empty_cluster):
    empty_cluster.regions.append(FAR)
    gtm = empty_cluster.add_gtm("gtm-1")
    both = empty_cluster.folder / "both.pem"
    both.write_text("".join(open(path).read() for path in empty_cluster.certificate.values()))
    steered(gtm)[0]["probe"] = {"host": "a:1", "path": "health", "statuses": ["ok"], "ca": str(both)}
    gtm.write_config()
    said = run_tool("meridian-gtm", "--check", gtm.path, status=78)
    for words in "without a port", "expected a URL path", "expected a status", "no private key":
        assert words in said
