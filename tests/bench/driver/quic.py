# SPDX-License-Identifier: Apache-2.0
"""The HTTP/3 scenarios. The servers are configured as for the other proxy scenarios, with HTTP/3 added."""
import os
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from driver.process import Failure, final_io_bytes, run, spawn
from driver.proxy import Proxy, edge_specs, nginx_spec
from driver.scenario import Load
from driver.server import Server, Spec
from driver.testbed import Testbed

N_CONNECTIONS, N_STREAMS = 8, 16
FULL_ROUND_S = 0.1  # a shorter round has fewer requests
CLIENT = ("gtlsclient", "--exit-on-all-streams-close", "--timeout=10s", "--groups=-GROUP-ALL:+GROUP-X25519",
          "--ciphers=NORMAL:-VERS-ALL:+VERS-TLS1.3:-CIPHER-ALL:+AES-128-GCM")
EDGE_EDITS = {"tls: {": "http3: true, tls: {", "pools:": f"http3: {{max_streams: {N_STREAMS}}}\npools:"}
NGINX_EDITS = {"ssl backlog=4096; http2 on;": "ssl; listen 127.0.0.1:@HTTPS@ quic reuseport; quic_gso on; "
                                              f"http3_max_concurrent_streams {N_STREAMS}; http3_stream_buffer_size 128k;"}


@dataclass
class Downloads(Load):
    """A quiet gtlsclient reports nothing, so it downloads to /dev/null, and the kernel's count of the bytes that it wrote
    must equal the size of all bodies. An error page or a truncated body changes that count."""
    command: list[str]
    body_bytes: int
    n_requests: int

    def send(self, seconds: float) -> int:
        n_each = max(1, round(self.n_requests / N_CONNECTIONS * min(1, seconds / FULL_ROUND_S)))
        with ExitStack() as stack:
            clients = [spawn([*self.command, f"--nstreams={n_each}"], stack) for _ in range(N_CONNECTIONS)]
            received = [final_io_bytes(client, "wchar") for client in clients]
        if any(client.returncode for client in clients) or set(received) != {n_each * self.body_bytes}:
            raise Failure(f"each client must receive {n_each * self.body_bytes} bytes and exit with 0; they received {received}")
        return n_each * N_CONNECTIONS


@dataclass
class Http3(Proxy):
    n_requests: int = 4000  # in one round

    def specs(self, bed: Testbed) -> list[Spec]:
        specs = [spec.edited(EDGE_EDITS) for spec in edge_specs(bed)]
        for suffix, command in bed.installations("nginx").items():
            spec = nginx_spec(suffix, command)
            if "http_v3_module" in run(*command, "-V"):
                specs.append(spec.edited(NGINX_EDITS))
            else:
                bed.notes.add(f"Not measured: {spec.name} has no HTTP/3.")
        return specs

    def start(self, bed: Testbed, spec: Spec, stack: ExitStack) -> Server:
        run("ip", "link", "set", "lo", "mtu", 1500)
        stack.callback(run, "ip", "link", "set", "lo", "mtu", 65536)
        return super().start(bed, spec, stack)

    def client(self, server: Server, *options: str) -> list[str]:
        port = server.ports["HTTPS"]
        return [*CLIENT, *options, "127.0.0.1", str(port), f"https://localhost:{port}{self.path}"]

    def check(self, server: Server) -> int:
        log = run(*self.client(server, "--no-quic-dump", "--no-http-dump", f"--download={server.directory}"))
        if "[:status: 200]" not in log or (server.directory / Path(self.path).name).read_bytes() != self.body.encode():
            raise Failure(f"{self.path} has an unexpected response:\n{log[-2000:]}")
        return len(self.body)

    def load(self, bed: Testbed, server: Server, stack: ExitStack) -> Load:
        downloads = bed.new_directory(stack)
        (downloads / Path(self.path).name).symlink_to(os.devnull)
        return Downloads(self.client(server, "--quiet", f"--download={downloads}"), len(self.body), self.n_requests)
