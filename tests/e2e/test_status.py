# SPDX-License-Identifier: Apache-2.0
"""The list of problems: the same from any member, with failing requests and whatever expires."""
import contextlib
import datetime
import http.client
import json
import os
import pathlib
import select
import shutil
import signal
import socket
import threading
import time

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from clients import admin_get, curl
from cluster import WWW, Cluster
from origin import plain
from pki import Pki
from ports import free_port
from program import run_tool
from wait import until


def day(offset):
    return datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=offset)


def certificate(folder, name, from_day, until_day):
    key, path = ec.generate_private_key(ec.SECP256R1()), folder / f"{name}.pem"
    subject, issuer = (x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, each)]) for each in (name, "issuer"))
    made = (x509.CertificateBuilder().subject_name(subject).issuer_name(issuer).public_key(key.public_key()).serial_number(1)
            .not_valid_before(day(from_day)).not_valid_after(day(until_day)).sign(key, hashes.SHA256()))
    path.write_bytes(made.public_bytes(serialization.Encoding.PEM))
    path.with_suffix(".key").write_bytes(key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
    return {"certificate": str(path), "key": str(path.with_suffix(".key"))}


def problems(site, member):
    return json.loads(site.ctl(member, "status", "--json"))["problems"]


def listed(site, member, kind, severity, text):
    def find():
        found = problems(site, member)
        matching = [each for each in found if (each["kind"], each["severity"]) == (kind, severity) and text in each["text"]]
        assert matching, found
        return matching[0]
    return until(find, f"{member} lists: {text}", 60, 0.5)


def counted(site, member, kind, severity):
    series = f'meridian_problems_by_kind{{kind="{kind}",severity="{severity}"}}'
    until(lambda: series in admin_get(site.admin(member), "/metrics"), f"{member} has {series}", 60, 0.5)


def request_from(site, edge, network, path):
    connection = http.client.HTTPConnection(site.http(edge), timeout=30, source_address=(f"127.250.{network}.1", 0))
    connection.request("GET", path, headers={"Host": WWW})
    return connection


def statuses_from(site, edge, networks, path):
    connections = [request_from(site, edge, network, path) for network in networks]
    statuses = {connection.getresponse().status for connection in connections}
    for connection in connections:
        connection.close()
    return statuses


def severities(site, member, kind):
    return [each["severity"] for each in problems(site, member) if each["kind"] == kind]


def becomes_ok(site, member):
    def is_ok():
        assert problems(site, member) == []
        return True
    until(is_ok, f"{member} lists nothing", 120, 0.5)


def fail_requests(site, edge, count):
    site.origins["eu-west-origin-1"].answers["/broken"] = plain("", "500 Internal Server Error")
    for _ in range(count):
        assert curl(f"http://{site.http(edge)}/broken", "-H", f"Host: {WWW}").status >= 500


@pytest.fixture
def site(tmp_path):
    site = Cluster(tmp_path)
    yield site
    site.stop()


def start(site):
    for program in site.programs:
        program.write_config()
    return site.start()


def test_every_member_of_a_large_region_has_the_same_list(site):
    site.add_region("eu-west", 6)
    for name in ("gtm-1", "gtm-2"):
        site.add_gtm(name)
    shared = certificate(site.folder, "shop.test", -1, 5)
    for edge in site.edges.values():
        edge.config["workers"] = 1
        edge.config["services"][0]["error_steering"] = False
        edge.config["pools"][0]["health_check"].update(interval="1s", timeout="5s")
        edge.config["listeners"][1]["tls"]["certificates"].append(shared)
    start(site)
    (local,) = site.local_edges("eu-west")
    gateway = min(set(site.edges) - {local})
    becomes_ok(site, local)

    site.ctl(gateway, "drain", "edge", gateway)
    until(lambda: [listed(site, local, "drain", "info", gateway)] == problems(site, local), "a drain is only info", 60, 0.5)
    counted(site, local, "drain", "info")

    certificate(site.folder, "shop.test", -80, 10)
    until(lambda: listed(site, "gtm-1", "certificate", "warning", "shop.test")["members"] == sorted(site.edges), "one line", 60, 0.5)
    until(lambda: len({json.dumps(problems(site, name)) for name in (local, gateway, *site.gtms)}) == 1, "equal lists", 60, 0.5)

    fail_requests(site, local, 12)
    assert listed(site, gateway, "errors", "critical", "Service web")["members"] == [local]
    for name in ("gtm-2", local, gateway):
        until(lambda: site.metric(name, 'meridian_problems{severity="critical"}') == 1, "the metric counts it", pause_s=0.5)

    for gtm in site.gtms.values():
        gtm.kill()
    for name in (local, gateway):
        listed(site, name, "incomplete", "warning", "No GTM answers")
        counted(site, name, "incomplete", "warning")
        listed(site, name, "certificate", "warning", ", ".join(sorted(site.edges)))


def test_a_standalone_edge_lists_errors_and_what_expires(site):
    site.add_region("eu-west", 1)
    edge, folder, pki = site.edges["eu-west-1"], site.folder, Pki(site.folder / "pki")
    del edge.config["cluster"]
    chained = certificate(folder, "chained.test", -1, 90)
    with open(chained["certificate"], "a") as chain:
        chain.write(pathlib.Path(certificate(folder, "middle", -900, -1)["certificate"]).read_text())
    edge.config["listeners"][1]["tls"]["certificates"] += [
        chained, certificate(folder, "old.test", -90, -2), certificate(folder, "early.test", 1, 90), {"acme": "new"}]
    edge.config["state_directory"] = str(folder / "state")
    edge.config["acme"] = {"directory": f"https://127.0.0.1:{free_port()}/", "agree_to_terms": True,
                           "certificates": [{"name": "new", "hosts": ["new.test"]}]}
    edge.config["pools"].append({"name": "tls", "origins": [f"127.0.0.1:{free_port()}"], "tls": {
        "ca": certificate(folder, "root", -900, 1)["certificate"], **certificate(folder, "client", -90, 1)}})
    pki.openssl("ca", "-config", "ca.cnf", "-gencrl", "-crlsec", "1", "-out", pki.crl)
    edge.config["admin"]["tls"] = {"listen": f"127.0.0.1:{free_port()}", "client_ca": str(pki.ca), "client_crl": str(pki.crl),
                                   **certificate(folder, "admin", -90, 5)}
    start(site)
    fail_requests(site, edge.name, 3)
    listed(site, edge.name, "errors", "warning", "Service web")
    listed(site, edge.name, "acme", "critical", "ACME certificate new is missing")
    for text in ("old.test for a listener expired", "early.test for a listener is not valid yet", "Intermediate certificate middle",
                 "client for TLS to origins expires", "CRL from Test authority"):
        listed(site, edge.name, "certificate", "critical", text)
    for text in ("CA certificate root", "admin for admin.tls"):
        listed(site, edge.name, "certificate", "warning", text)

    (folder / "old.test.pem").write_text("damaged")
    listed(site, edge.name, "reload", "warning", "old.test.pem")
    certificate(folder, "old.test", -1, 90)
    until(lambda: "old.test" not in site.ctl(edge.name, "status"), "the renewal ends both problems", pause_s=0.5)


def test_a_crawler_is_a_warning_and_a_fault_everywhere_is_critical(site):
    def crawl():
        assert statuses_from(site, "eu-west-1", range(20), "/") == {200}
        assert statuses_from(site, "eu-west-1", [*range(100, 106)] * 4, "/broken") == {500}
        return severities(site, "gtm-1", "errors") == ["warning"]

    def fail():
        statuses_from(site, "eu-west-1", range(20), "/")
        return severities(site, "eu-west-1", "errors") == severities(site, "eu-west-1", "no_failover") == ["critical"]

    site.add_region("eu-west", 1)
    site.add_gtm("gtm-1")
    answers = site.origins["eu-west-origin-1"].answers
    answers["/broken"] = plain("", "500 Internal Server Error")
    start(site).settle()
    until(crawl, "the crawler's errors are a warning", 60, 0.5)
    answers["/"] = answers["/broken"]
    until(fail, "the users' errors are critical", 60, 0.2)


def test_a_probe_that_fails_everywhere_is_critical(site):
    site.add_region("eu-west", 1)
    site.add_gtm("gtm-1").config["dns"]["zones"][0]["steer"][0]["probe"] = {"scheme": "http", "port": site.ports.http, "path": "/ready"}
    start(site).settle()
    becomes_ok(site, "gtm-1")
    site.origins["eu-west-origin-1"].answers["/ready"] = plain("", "503 Service Unavailable")
    listed(site, "eu-west-1", "no_failover", "critical", "probe of service web")


def test_a_standalone_edge_lists_clients_that_give_up(site):
    def give_up():
        connections = [request_from(site, "eu-west-1", network, "/") for network in range(10)]
        assert not select.select([each.sock for each in connections], [], [], next(timeouts_s))[0]
        for connection in connections:
            connection.close()
        return severities(site, "eu-west-1", "slow") == ["critical"]

    site.add_region("eu-west", 1)
    del site.edges["eu-west-1"].config["cluster"]
    start(site)
    answers, timeouts_s = site.origins["eu-west-origin-1"].answers, iter(range(1, 60))
    until(lambda: statuses_from(site, "eu-west-1", [0], "/") == {200}, "the URL works")
    answers["/"] = b""
    until(give_up, "the hang is listed", 60)
    del answers["/"]
    until(lambda: statuses_from(site, "eu-west-1", range(10), "/") and not problems(site, "eu-west-1"), "it ends", 60, 0.2)


@pytest.mark.parametrize("answer", [
    b"HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\nabc",
    b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n"], ids=["length", "chunked"])
def test_a_standalone_edge_lists_responses_that_are_cut_off(site, answer):
    def cut_off(seen, peer):
        peer.sock.sendall(answer)
        has_headers.acquire(timeout=30)
        peer.sock.shutdown(socket.SHUT_RDWR)

    def fail():
        for network in range(10):
            with contextlib.closing(request_from(site, "eu-west-1", network, "/")) as connection:
                response = connection.getresponse()
                has_headers.release()
                assert response.status == 200
                with pytest.raises((http.client.IncompleteRead, ConnectionError)):
                    response.read()
        return any("cut off" in each["text"] and each["severity"] == "critical" for each in problems(site, "eu-west-1"))

    site.add_region("eu-west", 1)
    del site.edges["eu-west-1"].config["cluster"]
    has_headers = threading.Semaphore(0)
    site.origins["eu-west-origin-1"].answers["/"] = cut_off
    start(site)
    until(fail, "the failures are listed", 60, 0.2)


def test_an_edge_lists_what_expires_on_a_gtm(site):
    site.add_region("eu-west", 1)
    gtm, folder = site.add_gtm("gtm-1"), site.folder
    identity, dns = pathlib.Path(gtm.config["cluster"]["identity"]), gtm.config["dns"]
    dns["tls"] = {"listen": [f"127.0.0.1:{free_port()}"], **certificate(folder, "ns.test", -90, 5)}
    zone = "$TTL 60\n@ SOA ns.example. h 1 1 600 {} 60\n@ NS ns.example.\n"
    (folder / "signed").write_text(zone.format(9000) + "".join(
        f"@ RRSIG {kind} 13 2 60 {day(3):%Y%m%d%H%M%S} {day(-27):%Y%m%d%H%M%S} 1 signed.test. AAAA\n" for kind in ("SOA", "NS")))
    (folder / "late").write_text(zone.format(100000))
    os.utime(folder / "late", (time.time() - 80000,) * 2)
    dns["zones"] += [{"name": "signed.test", "file": str(folder / "signed")}] + [
        {"name": f"{name}.test", "file": str(folder / name), "primaries": [f"127.0.0.1:{free_port()}"]} for name in ("late", "absent")]
    token = {"role": "edge", "regions": "eu-west", "expires_s": int(time.time()) + 3600, "forget_after_s": 0, "revoked": False}
    (identity / "tokens.json").write_text(json.dumps({"version": 1, "tokens": {"a" * 64: token | {"ttl_s": 864000}, "b" * 64: token}}))
    run_tool("meridianctl", "cluster", "issuer", site.keys, "--replace", "--days", "10")
    run_tool("meridianctl", "cluster", "admit", site.keys, "--name", gtm.name, "--region", "control", "--role", "gtm",
             "--out", identity, "--days", "10")
    shutil.copy(site.keys / "issuer.key", identity)
    for days in (5, 365):
        run_tool("meridianctl", "cluster", "operator", site.keys, "--name", "ci", "--out", folder / f"{days}.key", "--days", days)
    start(site).settle()
    assert "warning: the operator key ci expires in" in site.ctl(gtm.name, "status", "--operator-key", folder / "5.key")
    for kind, text in [("operator_key", "key ci"), ("join_token", "aaaa"), ("certificate", "DNS over TLS"), ("dnssec", "signed.test"),
                       ("zone", "late.test expires"), ("member_certificate", "issuer"), ("member_certificate", "of gtm-1")]:
        listed(site, "eu-west-1", kind, "warning", text)
    listed(site, "eu-west-1", "zone", "critical", "absent.test")

    site.ctl(gtm.name, "token", "revoke", "a" * 12, "--operator-key", folder / "365.key")
    assert not {"operator_key", "join_token"} & {each["kind"] for each in problems(site, gtm.name)}


def test_a_reload_logs_only_the_steering_that_it_changes(site):
    def events(after=0):
        return json.loads(admin_get(site.admin("gtm-1"), f"/events?after={after}"))["events"]

    site.add_region("eu-west", 1)
    site.add_region("us-east", 0)
    gtm = site.add_gtm("gtm-1")
    start(site)
    until(lambda: site.status(gtm.name)["steering"][0]["regions"][0]["why"] == "up", "eu-west is up")
    before = events()[-1]["at_us"]
    gtm.config["regions"].reverse()
    gtm.config["dns"]["zones"][0]["steer"].insert(0, {"name": f"a.{WWW}", "service": "web"})
    gtm.write_config()
    gtm.signal(signal.SIGHUP)
    until(lambda: any(each["event"] == "config.loaded" for each in events(before)), "the reload ends")
    assert [(each["event"], each["fields"]["name"], each["fields"]["added"]) for each in events(before)
            if each["event"].startswith("steer.") and "name" in each["fields"]] == [("steer.region_up", f"a.{WWW}", True)]
