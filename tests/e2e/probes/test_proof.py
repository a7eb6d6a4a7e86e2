# SPDX-License-Identifier: Apache-2.0
"""An edge honours Meridian-Probe only from its cluster. Probes and clients both connect from 127.0.0.1.

The edge of eu-west is behind a load balancer, and ap-southeast is a third party's server."""
import http.client
import socket

import pytest

from cluster import WWW
from origin import Origin, Peer, Seen
from probe_proof import probe_headers
from rescue_site import EU, US, Rescuing
from wait import until

PROBES, PATH = "meridian_edge_probe_responses_total", "/Probe?a=%2F"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Rescuing(tmp_path_factory.mktemp("proof"), {"eu-west": 1, "us-east": 1})

    def forward(seen: Seen, peer: Peer) -> None:
        with socket.create_connection((site.address[EU], site.ports.http), timeout=30) as edge:
            edge.sendall(seen.raw_head)
            while piece := edge.recv(65536):
                peer.sock.sendall(piece)

    for number, name in enumerate(("balancer", "third-party"), 1):
        site.origins[name] = Origin(name, f"127.{site.octet}.9.{number}", site.ports.http)
    site.origins["balancer"].answers["/Probe"] = forward
    del site.edges[EU].config["node"]["addresses"]
    config = site.gtms["gtm-1"].config
    config["steering"]["default_probe"] = False
    config["regions"][0]["static_addresses"] = [f"127.{site.octet}.9.1"]
    config["regions"].append({"name": "ap-southeast", "static_addresses": [f"127.{site.octet}.9.2"],
                              "location": {"latitude": 1, "longitude": 103}})
    config["dns"]["zones"][0]["steer"][0]["probe"] = {"scheme": "http", "port": site.ports.http, "path": PATH, "timeout": "10s"}
    try:
        yield site.start().knows(EU, "us-east")
    finally:
        site.stop()


def headers_of(seen: Seen) -> dict[str, str]:
    return {name: value for name, value in seen.headers if name.lower().startswith("meridian-probe")}


def await_probes(site: Rescuing, region: str) -> list[Seen]:
    origin = site.origins[f"{region}-origin-1"]
    before = len(origin.requests("/Probe"))
    until(lambda: len(origin.requests("/Probe")) >= before + 4, f"{region} is probed", 60)
    return origin.requests("/Probe")[before:]


def is_honoured(site: Rescuing, target: str, headers: dict[str, str], method: str = "GET") -> bool:
    connection = http.client.HTTPConnection(site.http(EU), timeout=30)
    connection.request(method, target, headers={"Host": WWW, "X-Test": (mark := str(len(site.origins["eu-west-origin-1"].seen)))} | headers)
    assert connection.getresponse().status == 200
    connection.close()
    seen, = [seen for seen in site.origins["eu-west-origin-1"].seen if seen.header("X-Test") == mark]
    return bool(headers_of(seen))


@pytest.mark.parametrize("region, edge", [("eu-west", EU), ("us-east", US)])
def test_probes_are_honoured_and_origins_get_no_proof(site, region, edge):
    assert all(headers_of(seen) == {"Meridian-Probe": "1"} for seen in await_probes(site, region))
    assert site.metric(edge, PROBES) > 0


def test_a_proof_is_valid_only_for_its_region_url_and_time(site):
    until(lambda: site.origins["third-party"].seen and site.origins["balancer"].seen, "both are probed", 60)
    foreign, own = (headers_of(site.origins[name].seen[-1]) for name in ("third-party", "balancer"))
    assert is_honoured(site, PATH, own)
    assert not is_honoured(site, PATH, foreign)
    assert not is_honoured(site, PATH + "&b", own)
    assert not is_honoured(site, PATH, own, "DELETE")
    assert [is_honoured(site, "/a", probe_headers(site, "/a", age_s=age_s)) for age_s in (-2400, -1200, 1200, 2400)] == \
        [False, True, True, False]
    for proof in "", ".", "1.1", "9" * 30 + ".1":
        assert not is_honoured(site, PATH, own | {"Meridian-Probe-Proof": proof})


def test_a_client_cannot_bypass_a_drain(site):
    site.ctl(EU, "drain", "edge")
    try:
        until(lambda: site.served_by("/a") == "us-east", "the edge forwards its clients", 60)
        assert site.served_by("/forged", Meridian_Probe="1") == "us-east"
        assert not headers_of(site.origins["us-east-origin-1"].requests("/forged")[0])
        assert site.served_by("/a", **probe_headers(site, "/a")) == "eu-west"
    finally:
        site.ctl(EU, "undrain", "edge")
        until(lambda: site.served_by("/a") == "eu-west", "the drain has ended", 60)


def test_probes_are_honoured_throughout_a_key_rotation(site):
    origin = site.origins["us-east-origin-1"]
    before = len(origin.requests("/Probe"))
    site.ctl("gtm-1", "keyring", "install")
    until(lambda: site.ctl("gtm-1", "keyring", "use", "2"), "the new secret is in use", 60, 0.3)
    await_probes(site, "us-east")
    assert is_honoured(site, "/a", probe_headers(site, "/a"))
    until(lambda: site.ctl("gtm-1", "keyring", "remove", "1"), "the old secret is removed", 60, 0.3)
    until(lambda: not is_honoured(site, "/a", probe_headers(site, "/a")), "its proofs are invalid", 60)
    await_probes(site, "us-east")
    assert all(headers_of(seen) for seen in origin.requests("/Probe")[before:])
