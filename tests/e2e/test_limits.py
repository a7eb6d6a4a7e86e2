# SPDX-License-Identifier: Apache-2.0
"""Large configurations work, and those beyond a limit in docs/reference/limits.md are reported with that limit."""
import json
import random
import subprocess

import pytest

from clients import admin_get
from cluster import WWW, Cluster
from name_server import NameServer
from one_edge import OneEdge
from program import BIN
from scale_site import ManyServices
from wait import until

EX_CONFIG = 78


def test_5000_services_and_10000_pools_are_steered(tmp_path):
    cluster = ManyServices(tmp_path, {"eu-west": 1, "us-east": 1}, 5000, {"eu-west": 10_000, "us-east": 2})
    try:
        cluster.start().check_failover_and_restart("eu-west", "us-east")
        for event in ("cluster.report", "rescue.ways", "steer.unsaid"):
            assert not any(program.says(event) for program in cluster.programs), event
    finally:
        cluster.stop()


@pytest.fixture
def cluster(tmp_path):
    cluster = Cluster(tmp_path)
    cluster.add_region("eu-west", 1)
    cluster.add_gtm("gtm-1")
    yield cluster
    cluster.stop()


def check(program) -> tuple[int, str]:
    program.path.write_text(json.dumps(program.config))
    done = subprocess.run([BIN / program.program, "--check", "--strict", program.path], capture_output=True, text=True,
                          timeout=120)
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize("names, message", [
    ([f"s{number}" for number in range(10_001)], "10001 services exceed the limit of 10000"),
    ([f"{number:0100d}" for number in range(4000)], "takes 496000 bytes (each name plus 24), and the limit is 491520"),
    (["x" * 129], "limited to 128 printable ASCII characters; this one has 129 bytes"),
    (["caf\u00e9"], "limited to 128 printable ASCII characters"),
], ids=["count", "bytes", "long-name", "non-ascii-name"])
def test_services_that_cannot_be_reported_are_refused(cluster, names, message):
    edge = cluster.edges["eu-west-1"]
    edge.config["services"][1:] = [{"name": name, "pools": ["app"]} for name in names]
    del edge.config["services"][0], edge.config["listeners"][1]
    status, output = check(edge)
    assert status == EX_CONFIG and message in output, output


def test_settings_that_would_be_truncated_are_reported(cluster):
    edge, gtm = cluster.edges["eu-west-1"], cluster.gtms["gtm-1"]
    edge.config["pools"][0]["health_check"]["http"]["headers"] = {f"X-{number}": "1" for number in range(65)}
    gtm.config["fallback"] = {WWW: [f"192.0.2.{number}" for number in range(1, 10)]}
    for program, expected, message in ((edge, EX_CONFIG, "65 headers exceed the limit of 64"),
                                       (gtm, 0, "9 addresses of one family exceed the limit of 8")):
        status, output = check(program)
        assert status == expected and message in output, output


def test_a_name_gives_all_its_addresses_up_to_the_limit(tmp_path):
    addresses = [f"127.1.{number // 250}.{number % 250 + 1}" for number in range(1100)]
    names = NameServer()
    names.records["many.test", "A"] = addresses[:50]
    edge = OneEdge(tmp_path, resolver={"servers": [names.address]})
    edge.program.config["pools"].append({"name": "many", "origins": [{"address": "many.test:8000"}]})
    edge.program.write_config()

    def used() -> set[str]:
        pools = json.loads(admin_get(edge.cluster.admin("eu-west-1"), "/status"))["pools"]
        return {origin["address"].split(":")[0] for origin in pools[1]["origins"]}

    try:
        edge.start()
        until(lambda: used() == set(addresses[:50]), "all 50 addresses are used", 60)
        assert not edge.program.says("origin.too_many_addresses")
        names.records["many.test", "A"] = random.sample(addresses, len(addresses))
        until(lambda: used() == set(addresses[:1024]), "the lowest 1,024 addresses are used", 60, 0.5)
        until(lambda: "addresses=1100 limit=1024" in edge.program.log(), "the edge warns", 60)
    finally:
        edge.stop()
        names.stop()
