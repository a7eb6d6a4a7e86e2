# SPDX-License-Identifier: Apache-2.0
"""Certificates by ACME at an edge that is alone: its disk, its pauses, and authorities that say no."""
import http.server
import json
import shutil
import signal
import ssl
import threading
import time

import pytest

from acme_site import AcmeCluster, host_of
from cluster import WWW, ZONE_NAME
from program import Program, run_tool
from wait import until

HOST = host_of("eu-west-1")
WEB = {"name": "web", "hosts": [HOST]}
EXPIRY = 'meridian_certificate_expiry_timestamp_seconds{name="%s"}'


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = AcmeCluster(tmp_path_factory.mktemp("acme"), {"eu-west": 1}, gtms=1)
    try:
        del cluster.edges["eu-west-1"].config["cluster"]
        cluster.gtms["gtm-1"].start()
        cluster.start_authority()
        yield cluster
    finally:
        cluster.stop()


@pytest.fixture
def edge(cluster):
    edge = cluster.edges["eu-west-1"]
    shutil.rmtree(edge.folder / "acme", ignore_errors=True)
    edge.log_path.write_text("")
    yield edge
    assert not edge.alive() or edge.stop() == 0, edge.log()[-3000:]


def failure(cluster, edge) -> dict:
    return until(lambda: (row := cluster.standing(edge, "web"))["failures"] and row, "an order has failed", 120)


def test_it_starts_without_one_gets_it_and_keeps_it(cluster, edge):
    cluster.others["pebble"].send_signal(signal.SIGSTOP)
    try:
        cluster.want(edge, WEB).start()
        with pytest.raises(ssl.SSLError):
            cluster.serial(edge, HOST)
        until(lambda: cluster.metric(edge.name, "meridian_acme_overdue") == 1, "it is missed")
        edge.signal(signal.SIGHUP)
        until(lambda: edge.says("config.loaded"), "a reload in the middle of the order")
    finally:
        cluster.others["pebble"].send_signal(signal.SIGCONT)
    serial = cluster.shared([edge], HOST)
    assert 89 < (cluster.metric(edge.name, EXPIRY % HOST) - time.time()) / 86400 < 91
    assert 53 < (cluster.standing(edge, "web")["next_order_at"] - time.time()) / 86400 < 61
    assert {file.stat().st_mode & 0o777 for file in (edge.folder / "acme").iterdir()} == {0o600}

    shutil.rmtree(edge.folder / "acme")
    until(lambda: edge.says("acme.restored"), "what was removed is put back")
    edge.kill()
    assert cluster.serial(edge.start(), HOST) == serial
    assert "valid" in cluster.ctl(edge.name, "certificates")

    edge.kill()
    (edge.folder / "acme/web.pem").write_text("-----BEGIN CERT")
    cluster.shared([edge.start()], HOST, but=serial)


def test_the_old_one_serves_while_one_for_more_hosts_fails(cluster, edge):
    serial = cluster.shared([cluster.want(edge, WEB).start()], HOST)
    cluster.want(edge, {"name": "web", "hosts": [HOST, f"ns1.{ZONE_NAME}"]}, retry="1h")
    assert "was not validated" in failure(cluster, edge)["problem"]
    assert cluster.serial(edge, HOST) == serial


def test_what_clients_would_not_trust_is_not_served_nor_ordered_again_soon(cluster, edge):
    cluster.want(edge, WEB, roots=str(cluster.authority.ca)).start()
    until(lambda: edge.says("does not verify; check acme.roots"), "it is refused", 120)
    assert failure(cluster, edge)["next_order_at"] > time.time() + 120
    assert not (edge.folder / "acme/web.pem").exists()


def test_who_dies_of_an_order_does_not_begin_the_next_at_once(cluster, edge):
    cluster.others["pebble"].send_signal(signal.SIGSTOP)
    try:
        cluster.want(edge, WEB, retry="1h").start()
        until(lambda: cluster.standing(edge, "web")["ordering"], "it orders")
        edge.kill()
    finally:
        cluster.others["pebble"].send_signal(signal.SIGCONT)
    row = failure(cluster, edge.start())
    assert row["next_order_at"] > time.time() + 3000 and not row["ordering"]


def test_certificates_from_files_have_their_expiry_too(cluster, edge):
    cluster.want(edge, WEB).config["listeners"][1]["tls"]["certificates"] += [cluster.certificate, dict(cluster.certificate)]
    edge.write_config()
    assert 29 < (cluster.metric(edge.start().name, EXPIRY % WWW) - time.time()) / 86400 < 31


class Grudging(http.server.BaseHTTPRequestHandler):
    """An authority that answers each POST with the next of `server.script`."""

    def say(self, status: int, fields: dict, body: object) -> None:
        self.send_response(status)
        data = json.dumps(body).encode()
        for name, value in {"Replay-Nonce": "abc", "Content-Length": len(data), **fields}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(data)

    def do_GET(self):
        self.say(200, {}, dict.fromkeys(("newNonce", "newAccount", "newOrder"), self.server.url))

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.server.asked_at.append(time.monotonic())
        self.say(*self.server.script.pop(0))


@pytest.fixture
def grudging(cluster):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*cluster.authority.issue("localhost").values())
    with http.server.HTTPServer(("127.0.0.1", 0), Grudging) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        server.url, server.asked_at = f"https://localhost:{server.server_port}/", []
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield server
        server.shutdown()


def test_retry_after_is_heeded_also_by_the_next_process(cluster, edge, grudging):
    grudging.script = [(503, {"Retry-After": 2}, None),
                       (429, {"Retry-After": 7200}, {"type": "urn:ietf:params:acme:error:rateLimited", "detail": 'too "many" ${X}\x1b[2J\u00e4'})]
    row = failure(cluster, cluster.want(edge, WEB, directory=grudging.url).start())
    assert 'rateLimited: too "many" ${X}?[2J' in row["problem"] and row["next_order_at"] > time.time() + 7000
    assert grudging.asked_at[1] - grudging.asked_at[0] > 1.9
    edge.kill()
    assert failure(cluster, edge.start()) == row


def test_an_authority_gets_no_answer_for_a_host_that_was_not_ordered(cluster, edge, grudging):
    here = {"Location": grudging.url}
    grudging.script = [(201, here, {"status": "valid"}), (201, here, {"authorizations": [grudging.url]}),
                       (200, {}, {"identifier": {"value": WWW}, "challenges": [{"type": "http-01", "url": grudging.url, "token": "t"}]})]
    cluster.want(edge, WEB, directory=grudging.url, retry="1h").start()
    assert "no usable http-01 challenge" in failure(cluster, edge)["problem"]


@pytest.mark.parametrize("wanted, acme, said", [
    ({"hosts": [f"*.{ZONE_NAME}"]}, {}, "a wildcard needs"),
    ({"hosts": ["a,DNS:b"]}, {}, "is not a valid host name"),
    ({"hosts": []}, {}, "expected 1 to 50 hosts"),
    ({"name": "../web"}, {}, "expected a short name"),
    ({"challenge": "dns-01"}, {}, 'has no "cluster"'),
    ({"regions": ["us-east"]}, {}, "does not include this edge's region"),
    ({}, {"agree_to_terms": False}, "terms of service"),
    ({}, {"directory": "http://localhost/"}, "https://"),
    ({}, {"certificates": [{**WEB, "name": "other"}]}, "no listener serves this certificate"),
    ({}, {"certificates": [{**WEB, "name": "other"}]}, 'no "web" in acme.certificates'),
])
def test_what_cannot_work_is_said_at_once(cluster, edge, wanted, acme, said):
    cluster.want(edge, {**WEB, **wanted}, **acme)
    assert said in run_tool("meridian-edge", "--check", edge.path, status=78)


@pytest.mark.parametrize("host, said", [(WWW, f'_acme-challenge.{WWW}. 1 IN TXT "acme"'), ("other.test", "not in this zone"),
                                        (f"*.{ZONE_NAME}", "also covers its wildcard")])
def test_a_gtm_says_what_its_zone_lacks(cluster, tmp_path, host, said):
    config = json.loads(json.dumps(cluster.gtms["gtm-1"].config))
    config["dns"]["zones"][0]["acme"] = [{"hosts": [host]}]
    assert said in run_tool("meridian-gtm", "--check", Program("gtm", "meridian-gtm", config, tmp_path).path, status=78)


def test_a_challenge_is_answered_on_a_listener_without_a_service(cluster, edge, monkeypatch):
    monkeypatch.setitem(edge.config["services"][0], "listeners", ["https"])
    cluster.want(edge, WEB).start()
    assert cluster.shared([edge], HOST)
    assert not edge.says("no service uses")
