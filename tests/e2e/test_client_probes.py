# SPDX-License-Identifier: Apache-2.0
"""Client probes leave no trace in an edge's logs and counters, and spare listeners that may reject them."""
import contextlib
import copy
import itertools
import signal
import socket
import ssl

import pytest

from clients import raw, resolve
from cluster import CLIENTS, WWW, ZONE_NAME, Cluster
from wait import until

EDGE, OTHER = "eu-west-1", f"other.{ZONE_NAME}"
N_TARGETS = 11  # each edge has two ports, two responses and a certificate; the first also has QUIC


@pytest.fixture(scope="module")
def started(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("client-probes"))
    try:
        for region in "eu-west", "us-east":
            cluster.add_region(region, 1)
        steer = cluster.add_gtm("gtm-1").config["dns"]["zones"][0]["steer"]
        steer.append(steer[0] | {"name": OTHER, "service": "other"})
        other = cluster.authority.issue("shop.example")  # its steered name is only a CNAME target
        for edge in cluster.edges.values():
            edge.config["pools"][0]["health_check"].update(interval="2s", timeout="30s")
            edge.config["access_log"] = {"file": str(edge.folder / "access.log")}
            edge.config["services"].append(edge.config["services"][0] | {"name": "other", "hosts": ["shop.example"]})
            edge.config["listeners"][1]["tls"]["certificates"].append(other)
        cluster.edges[EDGE].config["listeners"][1]["http3"] = True
        for member in cluster.programs:
            member.write_config()
        yield cluster.start()
    finally:
        cluster.stop()


def reload(edge):
    edge.write_config()
    edge.signal(signal.SIGHUP)


def wait_for_probes(cluster, n_targets, n_probes):
    def count():
        return cluster.metric("gtm-1", "meridian_probe_address_checks_total")

    until(lambda: cluster.metric("gtm-1", "meridian_probe_address_targets") == n_targets,
          f"the GTM has {n_targets} targets", 90, pause_s=0.3)
    goal = count() + n_probes
    until(lambda: count() >= goal, "the probes have run", 120, pause_s=0.5)


def failing(cluster):
    return cluster.status("gtm-1")["addresses"]["failing"]


def start_upload(cluster, stack):
    """Holds a connection that the edge cannot evict, from the address of the vantage points."""
    with contextlib.suppress(ConnectionError):
        sock = stack.enter_context(socket.create_connection((cluster.address[EDGE], cluster.ports.http)))
        sock.sendall(f"POST / HTTP/1.1\r\nHost: {WWW}\r\nContent-Length: 9\r\n\r\n.".encode())


@pytest.fixture
def cluster(started):
    edge = started.settle().edges[EDGE]
    before = copy.deepcopy(edge.config)
    wait_for_probes(started, N_TARGETS, 20)
    yield started
    edge.config = before
    reload(edge)


def test_probes_are_not_logged_or_counted_and_an_imitator_gets_only_dots(cluster):
    assert raw(cluster.http(EDGE), b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\nmeridian-probe") == b"." * 4400
    context = ssl.create_default_context(cafile=cluster.authority.ca)
    context.set_alpn_protocols(["meridian-probe"])
    with context.wrap_socket(socket.create_connection((cluster.address[EDGE], cluster.ports.https), 30),
                             server_hostname=WWW) as sock, sock.makefile("rb") as response:
        assert response.read() == b"." * 4400
    for name in ("requests_total", "responses_total", "tls_handshakes_total", "client_rtt_seconds_count",
                 'quic_dropped_packets_total{cause="invalid"}'):
        assert cluster.metric(EDGE, f"meridian_edge_{name}") == 0, name
    assert (cluster.edges[EDGE].folder / "access.log").read_text() == ""

    raw(cluster.http(EDGE), f"GET / HTTP/1.0\r\nHost: {WWW}\r\n\r\n".encode())
    until(lambda: cluster.metric(EDGE, "meridian_edge_client_rtt_seconds_count") == 1, "a client is sampled")


@pytest.mark.parametrize("change, n_withdrawn", [("mtls-and-proxy", 3), ("allow-list-and-strict-sni", 0), ("no-host", 1)])
def test_a_reload_that_shuts_out_probes_fails_none(cluster, change, n_withdrawn):
    edge = cluster.edges[EDGE]
    http, https = edge.config["listeners"]
    if change == "mtls-and-proxy":
        https["tls"]["client_certificate"] = {"ca": str(cluster.authority.ca)}
        http["proxy_protocol"] = {"trusted": ["127.0.0.0/8"]}
    elif change == "allow-list-and-strict-sni":
        edge.config["guards"] = [{"name": "office", "access": [
            {"name": "office", "action": "allow", "clients": ["192.0.2.0/24"]}, {"name": "rest"}]}]
        http["guards"] = ["office"]
        https["tls"]["strict_sni"] = True
        edge.config["services"][0]["hosts"] = ["uncovered.example"]
    else:
        edge.config["services"] = [edge.config["services"][0] | {"hosts": ["*"]}]
    reload(edge)
    wait_for_probes(cluster, N_TARGETS - n_withdrawn, 80)  # longer than a removal takes
    until(lambda: failing(cluster) == [], "no probe fails", 90, pause_s=0.5)


def test_probes_over_the_limit_of_their_client_do_not_fail(cluster):
    edge = cluster.edges[EDGE]
    edge.config["limits"] = {"client_connections": 1}
    reload(edge)
    with contextlib.ExitStack() as stack:
        n_uploads = itertools.count(1)

        def refused_probes():
            start_upload(cluster, stack)
            return cluster.metric(EDGE, "meridian_edge_connections_over_total") - next(n_uploads)

        until(lambda: refused_probes() > 10, "probes are refused", 90, pause_s=0.5)
        wait_for_probes(cluster, N_TARGETS, 80)
        assert not any("reset" in entry["reason"] for entry in failing(cluster))


def test_a_wrong_certificate_moves_only_its_own_service(cluster):
    edge = cluster.edges[EDGE]
    edge.config["listeners"][1]["tls"]["certificates"][0] = cluster.authority.issue("wrong.example")
    reload(edge)
    until(lambda: [(entry["service"], entry["reason"], entry["in_dns"]) for entry in failing(cluster)]
          == [("web", "certificate has the wrong name", False)], "the probe fails", 90, pause_s=0.5)
    until(lambda: cluster.region_for(CLIENTS["eu-west"]) == "us-east", "the service moves")
    assert resolve(cluster.dns("gtm-1"), OTHER, CLIENTS["eu-west"]) == [cluster.address[EDGE]]


def test_a_full_edge_is_left_to_its_own_checks(cluster):
    edge = cluster.edges[EDGE]
    edge.config["limits"] = {"connections": 16}
    reload(edge)
    with contextlib.ExitStack() as stack:
        until(lambda: start_upload(cluster, stack) or edge.says("listener.full"), "the edge is full", 90, pause_s=0.1)
        wait_for_probes(cluster, N_TARGETS - 3, 0)
    wait_for_probes(cluster, N_TARGETS, 0)
