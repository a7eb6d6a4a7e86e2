# SPDX-License-Identifier: Apache-2.0
"""haproxy_site.cfg, line by line: what each does there, haproxy_site.yaml does here."""
import contextlib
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


class Syslog:
    """A server of this test's own."""

    def __init__(self):
        self.sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.sock.bind(("127.0.0.1", 0))
        self.address = "127.0.0.1:%d" % self.sock.getsockname()[1]
        self.lines: list[str] = []
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        with contextlib.suppress(OSError):
            while True:
                self.lines.append(self.sock.recv(65536).decode())

    def has(self, *words):
        return any(all(word in line for word in words) for line in self.lines)


class HaproxySite(Placed):
    def __init__(self, folder, **changes):
        self.pki = Pki(folder / "pki")
        self.log = Syslog()
        self.api, self.web = [Origin("api-1"), Origin("api-2")], Origin("web-1")
        super().__init__(folder, "haproxy_site.yaml", {"0.0.0.0:443": "https"}, {
            "api-1.internal:8080": self.api[0], "api-2.internal:8080": self.api[1], "web-1.internal:8080": self.web},
            **{"127.0.0.1:514": self.log.address}, **changes)
        (self.folder / "site.pem").write_text(open(self.pki.bundle("site", NAME)["certificate"]).read())

    def start(self):
        super().start()
        until(lambda: self.get("/").startswith("200") and self.get("/api").startswith("200"), "both are up")
        return self

    def get(self, path, *options):
        """The status, then the body."""
        done = subprocess.run(
            ["curl", "-sS", "--max-time", "30", "--cacert", self.pki.ca, "-w", "%{stderr}%{http_code} ", "--resolve",
             f"{NAME}:{self.ports['https']}:127.0.0.1", *options, f"https://{NAME}:{self.ports['https']}{path}"],
            capture_output=True, text=True, timeout=60)
        return done.stderr + done.stdout

    def hold(self, *paths):
        """Requests for these wait until the event is set."""
        gate = threading.Event()

        def held(seen, peer):
            gate.wait(60)
            peer.sock.sendall(plain("held"))
        for path in paths:
            for origin in (*self.api, self.web):
                origin.answers[path] = held
        return gate

    def stop(self):
        super().stop()
        self.log.sock.close()


site, changed = fixtures(HaproxySite)


def get_many(site, *paths):
    answers: list[str] = []
    threads = [threading.Thread(target=lambda path=path: answers.append(site.get(path))) for path in paths]
    for thread in threads:
        thread.start()
    return threads, answers


def test_log_to_a_server_with_its_facility(site):
    until(lambda: site.log.has("<134>1 ", " meridian-edge ", "edge.phase"), "the log speaks as local0, info")
    site.get("/?who=logged")
    until(lambda: site.log.has("<134>", "/?who=logged", " 200 "), "a request's line is there, too")


def test_acl_path_beg_and_default_backend(site):
    assert "origin=api-" in site.get("/api/x") and "origin=api-" in site.get("/apiary")
    assert "origin=web-1" in site.get("/x/api")


def test_bind_ssl(site):
    context = ssl.create_default_context(cafile=site.pki.ca)
    with socket.create_connection(("127.0.0.1", site.ports["https"]), timeout=30) as sock, \
            context.wrap_socket(sock, server_hostname=NAME) as client:
        assert client.version() == "TLSv1.3"


def test_maxconn_and_timeout_queue(changed):
    site = changed(**{"max_connections: 100": "max_connections: 1", "timeout: 10s": "timeout: 1s"})
    gate = site.hold("/api/hold")
    threads, answers = get_many(site, "/api/hold?1", "/api/hold?2", "/api/hold?3")
    until(lambda: answers, "the third has waited long enough")
    assert answers[0].startswith("503")
    assert [len(origin.requests("/api/hold")) for origin in site.api] == [1, 1]
    gate.set()
    for thread in threads:
        thread.join()
    assert sorted(answer[:3] for answer in answers) == ["200", "200", "503"]


def test_global_maxconn(changed):
    site = changed(**{"connections: 4096": "connections: 2"})
    clients = []
    with contextlib.ExitStack() as stack:
        for _ in range(8):
            sock = stack.enter_context(socket.create_connection(("127.0.0.1", site.ports["https"]), timeout=30))
            sock.settimeout(0.2)
            clients.append(sock)

        def closed(sock):
            try:
                return sock.recv(1) == b""
            except TimeoutError:
                return False
            except ConnectionError:
                return True
        until(lambda: sum(closed(sock) for sock in clients) >= 6, "no more than two stay")


def test_leastconn(site):
    gate = site.hold("/api/busy")
    before = [len(origin.requests("/api/busy")) for origin in site.api]
    threads, _ = get_many(site, *[f"/api/busy?{n}" for n in range(6)])
    until(lambda: sum(len(origin.requests("/api/busy")) for origin in site.api) - sum(before) == 6, "all are asked")
    shares = [len(origin.requests("/api/busy")) - n for origin, n in zip(site.api, before)]
    gate.set()
    for thread in threads:
        thread.join()
    assert shares == [3, 3]


def test_http_server_close(site):
    before = site.web.connections
    for n in range(5):
        assert site.get(f"/closed?{n}").startswith("200")
    assert site.web.connections - before >= 5


def test_http_check_send_and_expect(changed):
    site = changed()
    until(lambda: site.api[0].requests("/health"), "it is asked")
    assert site.api[0].requests("/health")[0].line.startswith("GET /health ")
    site.api[0].answers["/health"] = plain("no", "204 No Content")
    until(lambda: all("origin=api-2" in site.get("/api") for _ in range(4)), "who does not say 200 is out")


@pytest.mark.parametrize("which", ["first_byte_timeout"])
def test_timeout_server(changed, which):
    site = changed(**{f"{which}: 30s": f"{which}: 300ms"})
    gate = site.hold("/slow")
    assert site.get("/slow").startswith("504")
    gate.set()


def test_timeout_client(changed):
    site = changed(**{"client_header: 30s": "client_header: 300ms"})
    context = ssl.create_default_context(cafile=site.pki.ca)
    with socket.create_connection(("127.0.0.1", site.ports["https"]), timeout=30) as sock, \
            context.wrap_socket(sock, server_hostname=NAME) as client:
        client.sendall(b"GET / HTTP/1.1\r\n")
        answer = client.recv(1000)
        assert re.match(rb"HTTP/1.1 408 ", answer), answer


def test_timeout_connect(changed):
    site = changed(**{"connect_timeout: 5s": "connect_timeout: 300ms", "health_check: {tcp: {}}": "retries: 0",
                      "health_check: {http": "#"})  # the pool inherits this check, whose failure would give 503
    with deaf_server() as address:
        site.change(f'"{site.web.address}"', f'"{address}"')
        site.reload()
        until(lambda: site.get("/").startswith("504"), "it is given up")
