# SPDX-License-Identifier: Apache-2.0
"""Hosts, paths, maps and limits written as for nginx work as their writer means; --check compares hosts with
certificates."""
import datetime
import pathlib
import subprocess

import pytest
import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from clients import curl
from cluster import WWW
from one_edge import OneEdge
from program import BIN
from wait import until

APP = {"pool": "app"}
MAPS = [
    {"name": "proto", "from": "$header_x_proto", "exact": {"s": "https", "price": "5$"}, "default": "$scheme"},
    {"name": "dest", "from": "$header_destination",
     "regex": {"^https(.*)$": "http$1", "^(?<user>[a-z]+)@(.)": "$user/${2}0/$20/$$1/$map_proto"}},
    {"name": "token", "from": "$header_authorization", "regex": {"^Bearer (.*)": "$1"}},
    {"name": "cookie", "from": "$host", "default": "$header_cookie"},
]


def says(word, path=None, **keys):
    return {"path": path or {"prefix": "/"}, "respond": {"body": word}, **keys}


def named(name, *hosts):
    return {"name": name, "hosts": list(hosts), "routes": [says(name)]}


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    root = tmp_path_factory.mktemp("www")
    (root / "a.txt").write_text("file")
    edge = OneEdge(tmp_path_factory.mktemp("spellings"), routes=[
        {"path": {"exact": "/"}, "proxy": APP},
        says("über", {"exact": "/über"}),
        says("encoded", {"exact": "/%C3%A9"}),
        says("get", {"exact": "/method"}, match={"methods": ["get"]}),
        says("$map_proto $map_dest", {"exact": "/maps"}),
        says("$map_token $map_cookie", {"exact": "/secrets"}),
        says("answer", {"prefix": "/answer/"}),
        {"path": {"prefix": "/api/*"}, "rewrite": {"prefix": "/v2/"}, "proxy": APP},
        {"path": {"prefix": "/köln/"}, "rewrite": {"prefix": "/cologne/"}, "proxy": APP},
        {"path": {"prefix": "/git/"}, "max_body": 0, "hide_server": False, "proxy": APP},
        {"path": {"prefix": "/my%20docs/"}, "files": {"root": str(root), "strip_prefix": True}},
        {"path": {"prefix": "/bücher/"}, "rewrite": {"prefix": "/"}, "files": {"root": str(root)}},
        says("secret", {"prefix": "/büro/"}, guards=["nobody"]),
    ], access_log={"template": "$path $map_token $map_cookie"})
    config = edge.program.config
    config["maps"] = MAPS
    config["guards"] = [{"name": "nobody", "access": [{"name": "all"}]}]
    config["services"][0].update(max_body="1KiB", hide_server=True)
    config["services"] += [named("dot", ".b.test"), named("own", "own.b.test", "c.test"), named("rest", "_"),
                           named("late", ".c.test"), named("final", "Final.Test.")]
    edge.program.write_config()
    yield edge.start()
    edge.stop()


def get(edge, path, *options, host=WWW):
    return curl(edge.url + path, "-H", f"Host: {host}", *options)


def test_hosts(edge):
    served = {"b.test": "dot", "x.y.b.test:8080": "dot", "own.b.test": "own", "c.test": "own", "x.c.test": "late",
              "ab.test": "rest", "final.test": "final"}
    assert {host: get(edge, "/", host=host).body for host in served} == served


def test_paths(edge):
    bodies = {"/%C3%BCber": "über", "/%c3%bcber": "über", "/%C3%A9": "encoded", "/method": "get",
              "/my%20docs/a.txt": "file", "/b%C3%BCcher/a.txt": "file"}
    assert {path: get(edge, path).body for path in bodies} == bodies
    assert edge.ask(f"GET /é HTTP/1.0\r\nHost: {WWW}\r\n\r\n".encode()).endswith(b"encoded")
    assert get(edge, "/b%C3%BCro/x").status == 403


def test_prefixes_are_rewritten(edge):
    for path, rewritten in (("/api/x", "/v2/x"), ("/k%C3%B6ln/dom", "/cologne/dom")):
        get(edge, path)
        assert edge.origin.requests(rewritten)


def test_a_missing_slash_is_redirected(edge):
    answer = get(edge, "/git?a=1", "-i")
    assert answer.status == 301 and "\nlocation: /git/?a=1\n" in answer.body.lower()
    assert get(edge, "/git", "-d", "x").status == 308
    assert [get(edge, path).status for path in ("/gi", "/answer")] == [404, 404]


def test_a_route_overrides_its_service_with_zero_and_false(edge):
    assert [get(edge, path, "-d", "x" * 5000).status for path in ("/", "/git/push")] == [413, 200]
    edge.origin.answers["/git/a"] = edge.origin.answers["/v2/a"] = b"HTTP/1.1 204 No Content\r\nServer: a\r\n\r\n"
    assert ["Server: a" in get(edge, path, "-i").body for path in ("/git/a", "/api/a")] == [True, False]


def test_map_values_expand(edge):
    assert get(edge, "/maps", "-H", "Destination: https://a/b").body == "http http://a/b"
    assert get(edge, "/maps", "-H", "Destination: ann@x", "-H", "X-Proto: s").body == "https ann/x0/x0/$1/https"
    assert get(edge, "/maps", "-H", "X-Proto: price").body == "5$ "


def test_maps_do_not_carry_secrets_into_the_log(edge):
    log = edge.program.folder / "access.log"
    assert get(edge, "/secrets", "-H", "Authorization: Bearer hush", "-H", "Cookie: a=hush").body == "hush a=hush"
    until(lambda: "/secrets" in log.read_text(), "the request is logged", 60)
    assert "hush" not in log.read_text()


def certificate(path: pathlib.Path, *names: str, days: tuple[int, int] = (-1, 30)) -> dict[str, str]:
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, path.name)])
    start, end = (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(n) for n in days)
    made = (x509.CertificateBuilder().subject_name(subject).issuer_name(subject).public_key(key.public_key())
            .serial_number(1).not_valid_before(start).not_valid_after(end)
            .add_extension(x509.SubjectAlternativeName([x509.DNSName(name) for name in names]), False)
            .sign(key, hashes.SHA256()))
    path.touch(0o600)
    path.write_bytes(made.public_bytes(serialization.Encoding.PEM) + key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
    return {"certificate": str(path)}


def test_check_names_faults_of_certificates_and_ciphers(tmp_path):
    first = certificate(tmp_path / "first", "a.test", "*.a.test", "*.b.test")
    certificates = [first, certificate(tmp_path / "hidden", "a.test"), {"acme": "new"},
                    certificate(tmp_path / "old", "old.test", days=(-9, -1)),
                    certificate(tmp_path / "early", "early.test", days=(1, 9))]
    tls = [{"certificates": certificates, "ciphers": "ECDHE+AESGCM:!aNULL:AES128-GCM-SHA265",
            "cipher_suites": "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384"},
           {"certificates": [first], "min_version": "1.3", "ciphers": "HIGH:!aNULL"},
           {"certificates": [first], "max_version": "1.2", "cipher_suites": "TLS_AES_128_GCM_SHA256"}]
    covered = [".a.test", "X.b.test", "old.test", "new.test", "*", "localhost", "127.0.0.1"]
    path = tmp_path / "edge.yaml"
    path.write_text(yaml.safe_dump({
        "node": {"name": "e", "region": "r"}, "state_directory": str(tmp_path),
        "acme": {"directory": "https://127.0.0.1/directory", "agree_to_terms": True,
                 "certificates": [{"name": "new", "hosts": ["new.test"]}]},
        "listeners": [{"name": "http", "address": "127.0.0.1:80"},
                      *({"name": f"tls{i}", "address": f"127.0.0.1:{443 + i}", "tls": one} for i, one in enumerate(tls))],
        "services": [named("web", *covered, ".b.test", "x.y.a.test", "*.old.test", "192.0.2.1")]}))
    done = subprocess.run([BIN / "meridian-edge", "--check", path], capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, done.stderr
    uncovered = [line.split('"')[1] for line in done.stderr.splitlines() if "no certificate covers" in line]
    assert uncovered == ["b.test", "x.y.a.test", "*.old.test", "192.0.2.1"]
    for words in ("never served", "OpenSSL skips", '"AES128-GCM-SHA265"', "only to TLS 1.2", "only to TLS 1.3",
                  "has expired", "not valid yet"):
        assert done.stderr.count(words) == 1, done.stderr
