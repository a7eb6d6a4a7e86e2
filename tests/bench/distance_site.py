# SPDX-License-Identifier: Apache-2.0
"""Two network namespaces, near and far, joined by TUN devices, each with an edge and nginx. The origin is far.

A process delays each IP packet between them, so handshakes and congestion control see the delay too. The link has no
rate limit. All connections across it use TLS."""
import collections
import concurrent.futures
import contextlib
import ctypes
import multiprocessing
import os
import pathlib
import random
import select
import socket
import subprocess
import sys
import tempfile
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from cluster import WWW
from origin import Origin, Peer, Seen, plain
from ports import free_port
from relay import enter, make_host
from rescue_site import EU, US, Rescuing
from wait import until

SMALL_BYTES = 1024
NGINX = """daemon off; user root; pid nginx.pid; error_log stderr error; events {{}}
http {{
    access_log off; client_max_body_size 0; keepalive_requests 1000000; keepalive_timeout 1h;
    client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path proxy; scgi_temp_path proxy; uwsgi_temp_path proxy;
    upstream next {{ server {upstream}; keepalive 64; keepalive_requests 1000000; keepalive_timeout 1h; }}
    proxy_http_version 1.1; proxy_set_header Connection ""; proxy_ssl_protocols TLSv1.3; grpc_ssl_protocols TLSv1.3;
    server {{
        listen {http}; listen {https} ssl http2;
        ssl_protocols TLSv1.3; ssl_certificate {certificate}; ssl_certificate_key {key};
        location / {{ {forward}; }}
    }}
}}
"""
Proxy = collections.namedtuple("Proxy", "http https query", defaults=[""])


def carry_packets(tuns: list[int], delay_s: float, loss: ctypes.c_double) -> None:
    queue: collections.deque[tuple[float, int, bytes]] = collections.deque()
    rng = random.Random(1)
    for tun in tuns:
        os.set_blocking(tun, False)
    while True:
        for tun in select.select(tuns, [], [], max(queue[0][0] - time.monotonic(), 0) if queue else None)[0]:
            lost = loss.value
            with contextlib.suppress(BlockingIOError):
                for _ in range(64):
                    packet = os.read(tun, 2048)
                    if rng.random() >= lost:
                        queue.append((time.monotonic() + delay_s, tuns[tun == tuns[0]], packet))
        now = time.monotonic()
        while queue and queue[0][0] <= now:
            os.write(*queue.popleft()[1:])


def add_host(address: str, congestion: str | None) -> tuple[int, int]:
    fds = make_host(address)
    subprocess.run(["ip", "-batch", "-"], check=True, text=True,
                   input="address add 127.0.0.1/32 dev lo\nlink set wan txqueuelen 30000\n" +
                   (f"route change default dev wan congctl {congestion}\n" if congestion else ""))
    return fds


class Site:
    """Leaves the calling thread in the near namespace. `loss.value` is the share of packets lost in each direction."""

    def __init__(self, stack: contextlib.ExitStack, size: int, rtt_ms: int, congestion: str | None):
        self.stack, self.size = stack, size
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.cluster = cluster = Rescuing(self.folder, {"eu-west": 1, "us-east": 1})
        stack.callback(cluster.stop)
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            (self.near, self.far), tuns = zip(*(thread.submit(add_host, cluster.address[edge], congestion).result()
                                                for edge in (EU, US)))
        self.loss: ctypes.c_double = multiprocessing.RawValue(ctypes.c_double, 0)
        link = multiprocessing.get_context("fork").Process(target=carry_packets, args=(tuns, rtt_ms / 2000, self.loss),
                                                           daemon=True)
        link.start()
        stack.callback(link.kill)
        enter(self.far)
        self.origin = Origin("far")
        self.origin.answers = {"/download": plain(bytes(size)), "/upload": self.sink,
                               "/small": plain(bytes(SMALL_BYTES), Cache_Control="max-age=60")}
        enter(self.near)
        subprocess.run(["ip", "address", "add", cluster.address["gtm-1"], "dev", "wan", "scope", "global"], check=True)

    def sink(self, _: Seen, peer: Peer) -> None:
        left, space = self.size - len(peer.left), bytearray(1 << 20)
        peer.left = b""
        while left:
            n = peer.sock.recv_into(space)
            if not n:
                raise EOFError
            left -= n
        peer.sock.sendall(plain("done"))

    def start_edges(self, near_origin: str = "127.0.0.1:1") -> dict[str, Proxy]:
        """The query selects a pool of the near edge, whose origin is a far nginx. Without one, the edge's origin is down
        by default, so it rescues."""
        cluster = self.cluster
        enter(self.far)
        far_nginx = self.start_nginx("/usr/sbin/nginx", US, self.origin.address, "proxy_pass http://next")
        remote = {"origins": [far_nginx.https], "tls": {"ca": str(cluster.authority.ca), "server_name": WWW}}
        self.start_edge(US, self.origin.address, {})
        enter(self.near)
        cluster.gtms["gtm-1"].start()  # it tells the edges where to forward
        self.start_edge(EU, near_origin, {"http1": remote, "http2": remote | {"protocol": "http2"}})
        cluster.knows(EU, "us-east")
        return {name: Proxy(cluster.http(EU), cluster.https(EU), query)
                for name, query in {"HTTP/1.1": "?http1", "HTTP/2": "?http2", "rescue": ""}.items()}

    def start_edge(self, name: str, origin: str, pools: dict[str, dict]) -> None:
        edge = self.cluster.edges[name]
        service = edge.config["services"][0]
        edge.config["listeners"][1]["http3"] = True
        edge.config["pools"] = [*(keys | {"name": pool} for pool, keys in pools.items()), {"name": "app", "origins": [origin]}]
        service["max_body"] = "1GiB"
        service["routes"][:0] = [{"path": {"prefix": "/"}, "match": {"query": [{"name": pool}]}, "proxy": {"pool": pool}}
                                 for pool in pools]
        edge.write_config()
        edge.start()

    def start_nginx_chains(self, binaries: list[str]) -> tuple[dict[str, Proxy], dict[str, Proxy]]:
        """Returns the near and the far servers by name. Only grpc_pass speaks HTTP/2 in all versions."""
        near, far = {}, {}
        for binary in binaries:
            version = subprocess.run([binary, "-v"], capture_output=True, text=True, check=True).stderr.split("/")[1].strip()
            name = f"nginx {version}"
            enter(self.far)
            far[name] = self.start_nginx(binary, US, self.origin.address, "proxy_pass http://next")
            enter(self.near)
            for protocol, forward in {"HTTP/1.1": "proxy_pass https://next", "HTTP/2": "grpc_pass grpcs://next"}.items():
                near[f"{name} {protocol}"] = self.start_nginx(binary, EU, far[name].https, forward)
        return near, far

    def start_nginx(self, binary: str, beside: str, upstream: str, forward: str) -> Proxy:
        host, port = self.cluster.address[beside], free_port()
        proxy, folder = Proxy(f"{host}:{port}", f"{host}:{free_port()}"), self.folder / f"nginx-{port}"
        folder.mkdir()
        (folder / "nginx.conf").write_text(
            NGINX.format(upstream=upstream, forward=forward, **proxy._asdict(), **self.cluster.certificate))
        nginx = self.stack.enter_context(subprocess.Popen([binary, "-e", "stderr", "-p", folder, "-c", "nginx.conf"]))
        self.stack.callback(nginx.terminate)
        until(lambda: socket.create_connection((host, port)), "nginx listens").close()
        return proxy
