# SPDX-License-Identifier: Apache-2.0
"""nginx_site.conf, line by line: what each does there, nginx_site.yaml does here."""
import contextlib
import gzip
import itertools
import os
import re
import socket
import ssl
import subprocess
import threading

import pytest

from origin import Origin, plain
from pki import Pki
from placed import Placed, deaf_server, fixtures
from wait import until

NAME = "www.example.com"
BIG = b"0123456789abcdef" * 65536
STYLE = b"body { color: black }\n" * 100


class NginxSite(Placed):
    def __init__(self, folder, **changes):
        self.pki = Pki(folder / "pki")
        self.two = [Origin("app-1"), Origin("app-2")]
        super().__init__(folder, "nginx_site.yaml", {"0.0.0.0:443": "https"},
                         {"app-1.internal:8080": self.two[0], "app-2.internal:8080": self.two[1]}, **changes)
        files = self.pki.issue("www", NAME)
        for end, file in (("crt", files["certificate"]), ("key", files["key"])):
            os.link(file, self.folder / f"www.{end}")
        static = self.folder / "www/static"
        static.mkdir(parents=True)
        (static / "a.css").write_bytes(STYLE)

    def says(self, path, answer):
        for origin in self.two:
            origin.answers[path] = answer

    def asked(self, path):
        return [seen for origin in self.two for seen in origin.requests(path)]

    def get(self, path, *options):
        """Status, fields and body, as curl sees them."""
        done = subprocess.run(
            ["curl", "-sSi", "--max-time", "30", "--cacert", self.pki.ca, "--resolve",
             f"{NAME}:{self.ports['https']}:127.0.0.1", *options, f"https://{NAME}:{self.ports['https']}{path}"],
            capture_output=True, timeout=60)
        assert done.returncode == 0, done.stderr
        head, _, body = done.stdout.partition(b"\r\n\r\n")
        line, *fields = head.decode("latin-1").split("\r\n")
        return int(line.split()[1]), {k.lower(): v.strip() for k, _, v in (f.partition(":") for f in fields)}, body

    @contextlib.contextmanager
    def tls(self, **limits):
        context = ssl.create_default_context(cafile=self.pki.ca)
        for key, value in limits.items():
            setattr(context, key, value)
        with socket.create_connection(("127.0.0.1", self.ports["https"]), timeout=30) as sock, \
                context.wrap_socket(sock, server_hostname=NAME) as client:
            yield client


site, changed = fixtures(NginxSite)


def test_worker_processes_auto(site):
    tasks = f"/proc/{site.program.pid}/task"

    def workers():
        return sum(open(f"{tasks}/{task}/comm").read().startswith("worker-") for task in os.listdir(tasks))
    until(lambda: workers() == len(os.sched_getaffinity(0)), "each processor has its worker")


def test_worker_connections(changed):
    site = changed(**{"connections: 8192": "connections: 1"})
    done = threading.Event()
    site.says("/held", lambda *_: done.wait(60))
    with site.tls() as first:
        first.sendall(f"GET /held HTTP/1.1\r\nHost: {NAME}\r\n\r\n".encode())
        until(lambda: site.asked("/held"), "the one that there may be is at work")
        with pytest.raises((ConnectionError, ssl.SSLError)), site.tls():
            pass
        done.set()


def test_proxy_cache_path(site):
    site.says("/kept", plain("kept", Cache_Control="max-age=60"))
    assert site.get("/kept")[0] == 200
    assert "hit" in site.get("/kept")[1]["cache-status"]
    until(lambda: any(file.stat().st_size for file in (site.folder / "cache").rglob("*")), "it is on disk, too")


def test_inactive(changed):
    site = changed(**{"inactive: 60m": "inactive: 1s"})
    site.says("/idle", plain("idle", Cache_Control="max-age=3600"))
    site.get("/idle")

    idle_s = itertools.count(2)

    def forgotten():
        threading.Event().wait(next(idle_s))
        site.get("/idle")
        return len(site.asked("/idle")) == 2
    until(forgotten, "what nobody asks for goes", deadline_s=60)


def test_least_conn_with_weights(site):
    gate = threading.Event()

    def slow(seen, peer):
        gate.wait(30)
        peer.sock.sendall(plain("slow", Cache_Control="no-store"))
    site.says("/balance", slow)
    clients = [threading.Thread(target=site.get, args=(f"/balance?{n}",)) for n in range(8)]
    for client in clients:
        client.start()
    until(lambda: len(site.asked("/balance")) == 8, "all are with the origins")
    shares = [len(origin.requests("/balance")) for origin in site.two]
    gate.set()
    for client in clients:
        client.join()
    assert shares == [6, 2]


def test_max_fails_and_fail_timeout(changed):
    site = changed()
    site.two[1].stop()

    def put_out():
        site.get(f"/fails?{len(site.asked('/fails'))}", "-H", "X-Refresh: 1")
        return "origin.ejected" in site.program.log()
    until(put_out, "the one that fails is out")
    assert site.get("/fails?after")[0] == 200


def test_keepalive(site):
    site.says("/often", plain("often", Cache_Control="no-store"))
    before = sum(origin.connections for origin in site.two)
    for n in range(30):
        assert site.get(f"/often?{n}")[0] == 200
    workers = len(os.sched_getaffinity(0))
    assert sum(origin.connections for origin in site.two) - before <= 2 * workers


def test_ssl_certificate_protocols_and_http2(site):
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        with site.tls(maximum_version=version) as client:
            assert client.version() == version.name.replace("_", ".")
    old = subprocess.run(["openssl", "s_client", "-connect", f"127.0.0.1:{site.ports['https']}", "-tls1_1", "-cipher",
                          "ALL:@SECLEVEL=0"], input=b"", capture_output=True, timeout=30)
    assert old.returncode != 0
    assert site.get("/health", "--http2")[0] == 200
    version = subprocess.run(["curl", "-sk", "-o", "/dev/null", "-w", "%{http_version}", "--http2",
                              f"https://127.0.0.1:{site.ports['https']}/"], capture_output=True, timeout=30)
    assert version.stdout == b"2"


def test_ssl_ciphers(site):
    def agreed(cipher):
        done = subprocess.run(["openssl", "s_client", "-connect", f"127.0.0.1:{site.ports['https']}", "-tls1_2",
                               "-cipher", cipher], input=b"", capture_output=True, timeout=30)
        return re.search(rb"Cipher is (\S+)", done.stdout)[1].decode()
    assert agreed("ECDHE-ECDSA-AES128-GCM-SHA256") == "ECDHE-ECDSA-AES128-GCM-SHA256"
    assert agreed("ECDHE-ECDSA-AES256-GCM-SHA384") == "(NONE)"


def test_ssl_session_cache_is_shared(site):
    context = ssl.create_default_context(cafile=site.pki.ca)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    session = None
    for _ in range(8):  # whichever worker has it
        with socket.create_connection(("127.0.0.1", site.ports["https"]), timeout=30) as sock, \
                context.wrap_socket(sock, server_hostname=NAME, session=session) as client:
            assert client.session_reused == (session is not None)
            session = session or client.session
    assert session.ticket_lifetime_hint == 600


@pytest.mark.parametrize("path", ["/health", "/static/a.css", "/static/none", "/broken"])
def test_add_header_always(site, path):
    site.says("/broken", lambda seen, peer: peer.sock.close())
    fields = site.get(path)[1]
    assert fields["x-frame-options"] == "SAMEORIGIN"
    assert fields["x-content-type-options"] == "nosniff"
    assert fields["x-xss-protection"] == "1; mode=block"
    assert fields["strict-transport-security"] == "max-age=31536000; includeSubDomains"


@pytest.mark.parametrize("status, stored", [("200 OK", True), ("302 Found", True), ("404 Not Found", True),
                                            ("500 Oops", False)])
def test_proxy_cache_valid(site, status, stored):
    path = f"/valid/{status[:3]}"
    site.says(path, plain("x", status, Location="/"))
    site.get(path)
    assert ("hit" in site.get(path)[1]["cache-status"]) == stored


def test_proxy_cache_valid_for_a_time(changed):
    site = changed(**{'"404": 1m': '"404": 1s'})
    site.says("/for-a-time", plain("x", "404 Not Found"))

    def asked_again():
        site.get("/for-a-time")
        return len(site.asked("/for-a-time")) > 1
    until(asked_again, "the 404 is asked for again")


def test_proxy_cache_key_and_bypass(site):
    site.says("/key", plain("x", Cache_Control="max-age=60"))
    for query in ("a", "b", "a", "b"):
        site.get(f"/key?{query}")
    assert len(site.asked("/key")) == 2
    site.get("/key?a", "-H", "X-Refresh: yes")
    assert len(site.asked("/key")) == 3


def test_proxy_set_header(site):
    site.says("/who", plain("x", Cache_Control="no-store"))
    site.get("/who", "-H", "X-Forwarded-For: 192.0.2.66", "-H", "X-Real-IP: 192.0.2.66")
    seen = site.asked("/who")[0]
    host = f"{NAME}:{site.ports['https']}"
    assert [seen.header(name) for name in ("Host", "X-Real-IP", "X-Forwarded-For", "X-Forwarded-Proto",
                                           "X-Forwarded-Host")] == [host, "127.0.0.1", "127.0.0.1", "https", host]


@pytest.mark.parametrize("which", ["first_byte_timeout", "read_timeout"])
def test_proxy_read_timeout(changed, which):
    site = changed(**{f"{which}: 30s": f"{which}: 300ms"})

    def stalls(seen, peer):
        if which == "read_timeout":
            peer.sock.sendall(b"HTTP/1.1 200 OK\r\nCache-Control: no-store\r\nContent-Length: 10\r\n\r\nhalf")
        peer.sock.recv(1)
    site.says("/stalls", stalls)
    if which == "read_timeout":
        with pytest.raises(AssertionError, match="curl"):
            site.get("/stalls")
    else:
        assert site.get("/stalls")[0] == 504


def test_proxy_connect_timeout(changed):
    site = changed(**{"connect_timeout: 5s": "connect_timeout: 300ms"})
    # A request can overtake the reload. If its response were stored, it would be served stale instead of the 504.
    site.says("/connect", plain("x", Cache_Control="no-store"))
    with deaf_server() as address:
        for origin in site.two:
            site.change(f'"{origin.address}"', f'"{address}"')
        site.reload()
        until(lambda: site.get("/connect", "-H", "X-Refresh: 1")[0] == 504, "it is given up")


def test_proxy_send_timeout(changed, tmp_path):
    site = changed(**{"send_timeout: 30s": "send_timeout: 300ms"})
    gate = threading.Event()
    site.says("/deaf", lambda seen, peer: gate.wait(60))
    (tmp_path / "large").write_bytes(BIG * 64)
    assert site.get("/deaf", "-H", "Expect:", "--data-binary", f"@{tmp_path}/large")[0] == 504
    gate.set()


def test_proxy_buffers(changed):
    site = changed(**{"buffer_response: 128KiB": "buffer_response: 64MiB"})
    free = threading.Event()

    def says(seen, peer):
        peer.sock.sendall(plain(BIG * 32, Cache_Control="no-store"))  # more than the kernel's buffers hold
        free.set()
    site.says("/buffered", says)
    with site.tls() as client:
        client.sendall(f"GET /buffered HTTP/1.1\r\nHost: {NAME}\r\nConnection: close\r\n\r\n".encode())
        assert free.wait(30), "the origin is free, though the client has read nothing"
        got = bytearray()
        while piece := client.recv(1 << 20):
            got += piece
    assert got.endswith(BIG * 32)


def test_gzip_types_and_min_length(site):
    for path, kind, size in (("/json", "application/json", 2000), ("/short", "application/json", 900),
                             ("/png", "image/png", 2000), ("/html", "text/html", 2000)):
        site.says(path, plain(b"a" * size, Content_Type=kind, Cache_Control="no-store"))
    fields, body = site.get("/json", "-H", "Accept-Encoding: gzip")[1:]
    assert fields["content-encoding"] == "gzip" and gzip.decompress(body) == b"a" * 2000
    assert "accept-encoding" in fields["vary"].lower()
    assert site.get("/html", "-H", "Accept-Encoding: gzip")[1]["content-encoding"] == "gzip"
    for path in ("/short", "/png"):
        assert "content-encoding" not in site.get(path, "-H", "Accept-Encoding: gzip")[1]


def test_health_answers_and_is_not_logged(site):
    status, fields, body = site.get("/health")
    assert (status, body) == (200, b"healthy\n")
    assert site.get("/static/a.css?logged")[0] == 200
    until(lambda: "?logged" in (site.folder / "access.log").read_text(), "the next one is logged")
    assert "/health" not in (site.folder / "access.log").read_text()


def test_static_files_expire(site):
    status, fields, body = site.get("/static/a.css")
    assert (status, body, fields["content-type"]) == (200, STYLE, "text/css")
    assert fields["cache-control"] == "public, max-age=2592000" and "expires" in fields
