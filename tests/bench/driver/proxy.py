# SPDX-License-Identifier: Apache-2.0
"""The HTTP/1.1 and HTTP/2 scenarios.

A path's first segment selects the route: /p/ is proxied, /c/ is cached, /z/ is compressed, and /f/ is a static file.
Its last segment selects the body."""
import functools
import grp
import http.client
import pwd
import re
import select
import socket
import ssl
import time
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from typing import ClassVar

import paired
from driver.http_load import FullHandshakes, Http2Streams, Wrk, h2load
from driver.process import TIMEOUT_S, Failure, run
from driver.scenario import Load, OncePerStart, Results, Sample, Scenario, settled_cpu_ns
from driver.server import Server, Spec, read_conf
from driver.testbed import Testbed

CURL = ("curl", "--disable", "--silent", "--show-error", "--fail", "--insecure", "--noproxy", "*")
BODIES = {"1k": (1 << 10, "text/plain"), "100k": (100 << 10, "application/octet-stream"),
          "10m": (10 << 20, "application/octet-stream"), "json": (50 << 10, "application/json")}
JSON_LINE = '{"id":12345,"region":"eu-west","latency_ms":17.25},\n'
LETTERS = "abcdefghijklmnopqrstuvw"
MAX_GZIP_BYTES = 20_000


def version_of(command: list[str]) -> tuple[int, int]:
    major, minor = re.findall(r"(\d+)\.(\d+)", run(*command, "-v"))[0]
    return int(major), int(minor)


def edge_specs(bed: Testbed) -> list[Spec]:
    return [Spec(name, [*build.command("meridian-edge"), "@CONFIG@"], read_conf("edge.yaml")) for name, build in bed.builds.items()]


def nginx_spec(suffix: str, command: list[str]) -> Spec:
    major, minor = version_of(command)
    group = grp.getgrgid(pwd.getpwnam("nobody").pw_gid).gr_name  # The default group of some builds does not exist.
    arguments = ["-p", "@DIR@", "-c", "@CONFIG@", "-e", "@DIR@/error.log", "-g", f"daemon off; user nobody {group};"]
    spec = Spec(f"nginx-{major}.{minor}{suffix}", command + arguments, read_conf("nginx.conf"))
    return spec.edited({"ssl http2 backlog=4096;": "ssl backlog=4096; http2 on;"}) if (major, minor) >= (1, 25) else spec


def haproxy_spec(suffix: str, command: list[str]) -> Spec:
    major, minor = version_of(command)
    return Spec(f"haproxy-{major}.{minor}{suffix}", [*command, "-f", "@CONFIG@", "-db"], read_conf("haproxy.cfg"))


@dataclass
class Proxy(Scenario):
    programs: ClassVar[tuple[str, ...]] = ("meridian-edge",)
    http_version: ClassVar[str] = "1.1"

    scheme: str
    path: str
    headers: tuple[str, ...] = ()
    n_connections: int = 64
    has_floor: bool = False

    @functools.cached_property
    def body(self) -> str:
        size, content_type = BODIES[Path(self.path).name]
        if content_type == "application/json":  # skipping characters makes it less repetitive
            return "".join(JSON_LINE[i * 7 // 6 % len(JSON_LINE)] for i in range(size))
        return (LETTERS * (size // len(LETTERS) + 1))[:size]

    def url(self, server: Server) -> str:
        return f"{self.scheme}://127.0.0.1:{server.ports[self.scheme.upper()]}{self.path}"

    def specs(self, bed: Testbed) -> list[Spec]:
        specs = edge_specs(bed)
        specs += [nginx_spec(suffix, command) for suffix, command in bed.installations("nginx").items()]
        specs += [haproxy_spec(suffix, command) for suffix, command in bed.installations("haproxy").items()]
        if self.has_floor:
            specs.append(Spec("floor", [str(bed.tools / "http_floor"), "@HTTP@", "@ORIGIN@"]))
        return specs

    def origin_response(self) -> str:
        size, content_type = BODIES[Path(self.path).name]
        cache_control = "public, max-age=3600" if self.path.startswith("/c/") else "no-store"
        return (f"HTTP/1.1 200 OK\r\nContent-Type: {content_type}\r\nContent-Length: {size}\r\n"
                f'Cache-Control: {cache_control}\r\nETag: "bench-{size}"\r\n\r\n{self.body}')

    def start(self, bed: Testbed, spec: Spec, stack: ExitStack) -> Server:
        origin = start_origin(bed, self.origin_response(), stack)
        server = Server(bed, replace(spec, values=bed.tls_files | {"ORIGIN": origin.ports["HTTP"]}), stack)
        server.wait_for_port(self.scheme.upper())
        with server.checked():
            self.check(server)
        if self.path.startswith("/c/"):
            with server.checked():
                self.fill_cache(server)
            origin.process.kill()  # A miss now fails.
        return server

    def fill_cache(self, server: Server) -> None:
        """Stores the objects that the load requests, other than the one that check() has stored."""

    def check(self, server: Server) -> int:
        """Compares one response with the expected one. Returns the size of its body as sent."""
        output, is_gzip = server.directory / "body", self.path.startswith("/z/")
        size, *found = run(*CURL, f"--http{self.http_version}", *(["--compressed"] if is_gzip else []),
                           *(f"-H{header}" for header in self.headers), "--output", output, "--write-out",
                           "%{size_download},%{http_code},%{http_version},%header{content-encoding}", self.url(server)).split(",")
        expected = ["200", self.http_version, "gzip" if is_gzip else ""]
        if found != expected:
            raise Failure(f"the status, HTTP version and encoding of {self.path} are {found}, not {expected}")
        if output.read_bytes() != self.body.encode() or (is_gzip and int(size) > MAX_GZIP_BYTES):
            raise Failure(f"{self.path} has an unexpected body of {size} bytes")
        return int(size)

    def load(self, bed: Testbed, server: Server, stack: ExitStack) -> Load:
        # The compressed size varies with how the proxy's reads split the body.
        body_bytes = self.check(server) // 2 if self.path.startswith("/z/") else len(self.body)
        return Wrk(self.url(server), body_bytes, self.n_connections, [f"-H{header}" for header in self.headers], stack)


def start_origin(bed: Testbed, response: str, stack: ExitStack) -> Server:
    spec = Spec("origin", [str(bed.tools / "http_origin"), "@HTTP@", "response"], files={"response": response}, is_measured=False)
    origin = Server(bed, spec, stack)
    origin.wait_for_port("HTTP")
    return origin


class Http2(Proxy):
    http_version = "2"

    def load(self, bed: Testbed, server: Server, stack: ExitStack) -> Load:
        return Http2Streams(self.url(server), len(self.body))


class ResumedHandshake(Proxy):
    """wrk resumes its TLS session on each new connection. By default, the peers would take wrk's first suite, with SHA-384."""
    SUITE = "TLS_AES_128_GCM_SHA256"

    def specs(self, bed: Testbed) -> list[Spec]:
        edits = {"nginx": {"ssl_protocols": f"ssl_conf_command Ciphersuites {self.SUITE}; ssl_protocols"},
                 "haproxy": {" ssl crt": f" ssl ciphersuites {self.SUITE} crt"}}
        return [spec.edited(edits.get(spec.product, {})) for spec in super().specs(bed)]

    def check(self, server: Server) -> int:
        """Also requires the same suite and key exchange of all servers, in a full and in a resumed handshake."""
        session = server.directory / "session"
        for kind, option in (("New", "-sess_out"), ("Reused", "-sess_in")):
            report = run("openssl", "s_client", "-ign_eof", "-connect", f"127.0.0.1:{server.ports['HTTPS']}", option, session,
                         stdin=f"GET {self.path} HTTP/1.1\r\nHost: 127.0.0.1:{server.ports['HTTPS']}\r\nConnection: close\r\n\r\n")
            for expected in (f"{kind}, TLSv1.3, Cipher is {self.SUITE}", "Temp Key: X25519,"):
                if expected not in report:
                    raise Failure(f"expected '{expected}' in the report of a handshake:\n{report[-2000:]}")
        return super().check(server)


class FullHandshake(ResumedHandshake):
    def load(self, bed: Testbed, server: Server, stack: ExitStack) -> Load:
        return FullHandshakes(self.url(server), len(self.body))


class StaticFile(Proxy):
    EDITS = {
        "meridian": {"    routes:": "    routes:\n      - {path: {prefix: /f/}, files: {root: '@DIR@/www'}}"},
        "nginx": {"location /p/":
                  "location /f/ { root @DIR@/www; sendfile on; tcp_nopush on; open_file_cache_valid 1s; } location /p/"},
    }

    def specs(self, bed: Testbed) -> list[Spec]:
        return [spec.edited(self.EDITS[spec.product], {f"www{self.path}": self.body})
                for spec in super().specs(bed) if spec.product in self.EDITS]

    def origin_response(self) -> str:
        return "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n"


class IdleConnections(Proxy, OncePerStart):
    """The memory of a keep-alive connection that has carried one request."""
    FIELDS = ("Pss_Anon", "Pss_Shmem")  # The share of mapped libraries changes whenever another process starts.
    N_WARM_UP_REQUESTS = 25_000  # fill the buffers of a fixed size, which do not grow with the number of connections
    is_countable = False

    def sample(self, bed: Testbed, server: Server, stack: ExitStack) -> Sample:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        h2load(self.url(server), len(self.body), "--h1", "-c4", f"-n{self.N_WARM_UP_REQUESTS}")
        before_bytes, poller = server.memory_bytes(self.FIELDS), select.poll()
        for _ in range(self.n_connections):
            sock = stack.enter_context(socket.create_connection(("127.0.0.1", server.ports[self.scheme.upper()]), TIMEOUT_S))
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self.scheme == "https":
                sock = stack.enter_context(tls.wrap_socket(sock, server_hostname="bench"))
            sock.sendall(f"GET {self.path} HTTP/1.1\r\nHost: bench\r\n\r\n".encode())
            with http.client.HTTPResponse(sock) as response:
                response.begin()
                if response.status != 200 or response.read() != self.body.encode():
                    raise Failure(f"{self.path} has an unexpected response, with status {response.status}")
            poller.register(sock, select.POLLRDHUP)
        settled_cpu_ns(server.pids(), interval_s=0.5)
        used_bytes = server.memory_bytes(self.FIELDS) - before_bytes
        if closed := poller.poll(0):
            raise Failure(f"{len(closed)} idle connections were closed before their memory was measured")
        return {"Bytes per connection": used_bytes / self.n_connections}


class HalfLoad(Proxy):
    """Latency when every server receives half of the slowest server's maximum request rate. Rounds are ten times as long."""
    N_CLIENTS = 16

    def rounds(self, bed: Testbed, servers: dict[str, Server], stack: ExitStack) -> Results:
        seconds = 10 * bed.round_s

        def max_rate(server: Server) -> float:
            with server.checked():
                load = self.load(bed, server, stack)
                load.send(seconds)
                began = time.monotonic()
                return load.send(seconds) / (time.monotonic() - began) / load.finish()

        def latency(server: Server, rate: float) -> Sample:
            log = server.directory / "latencies"
            log.unlink(missing_ok=True)
            with server.checked():
                h2load(self.url(server), len(self.body), "--h1", f"-c{self.N_CLIENTS}", f"--rps={rate / self.N_CLIENTS:.2f}",
                       f"-D{seconds * 1000:.0f}ms", f"--log-file={log}")
            times_us = sorted(int(line.split()[2]) for line in log.read_text().splitlines())
            return {f"Latency p{percent}, ms": times_us[len(times_us) * percent // 100] / 1000 for percent in (50, 99)}

        half = min(map(max_rate, servers.values())) / 2
        return paired.run_rounds({name: functools.partial(latency, server, half) for name, server in servers.items()}, bed.n_rounds)
