# SPDX-License-Identifier: Apache-2.0
"""An edge whose routes store what one scripted origin says, and clients of each HTTP version that ask it."""
import contextlib
import dataclasses
import itertools
import re

from clients import raw
from cluster import WWW
from h2_wire import H2
from http3_bridge import check_response, connect
from one_edge import OneEdge
from origin import Answer, Peer, Seen

# What a route is called, and its `cache` beside the store.
ROUTES = {
    "plain": {},
    "quiet": {"status_header": False},
    "deaf": {"client_cache_control": False},
    "valid": {"valid": {"404": "1m", "5xx": "1m", "any": "1h"}},
    "explicit": {"set_cookie": "explicit"},
    "sie": {"stale_if_error": "1h"},
    "sliced": {"slice": "64KiB"},
    "bigslices": {"slice": "1MiB"},
    "refuse": {"set_cookie": "refuse"},
    "strip": {"set_cookie": "strip"},
    "only": {"key": {"query_only": ["id", "page_*"]}},
    "except": {"key": {"query_except": ["utm_*", "fbclid"]}},
    "noquery": {"key": {"query": "none"}},
    "headers": {"key": {"headers": ["X-Device"]}},
    "cookies": {"key": {"cookies": ["lang"]}},
    "hostless": {"key": {"host": False}},
    "schemeless": {"key": {"scheme": False}},
    "method": {"key": {"method": True}},
    "bypass": {"bypass": ["$header_x_refresh"]},
    "nostore": {"no_store": ["$header_x_secret"]},
    "ignore": {"ignore": ["Cache-Control", "Expires", "Vary", "Age"], "valid": {"200": "1h"}},
    "uses": {"min_uses": 3},
    "small": {"max_object": "64KiB"},
    "pass": {"hit_for_pass": "1s"},
    "longpass": {"hit_for_pass": "1h"},
    "nopass": {"hit_for_pass": "0s"},
    "compress": {},
    "swr": {"stale_while_revalidate": "1m"},
    "nosie": {"stale_if_error": "0s"},
    "heuristic": {"heuristic_pct": 10},
    "heuristicmax": {"heuristic_max": "1h"},
    "noguess": {"heuristic_pct": 0},
    "targets": {"targets": ["Meridian-Cache-Control", "CDN-Cache-Control"]},
    "untargeted": {"targets": []},
    "read": {},
}

# What a route says besides, by its name.
BESIDES = {"compress": {"compress": ["br", "gzip"]}}

_numbers = itertools.count(1)


def cache_routes(store: str = "main") -> list[dict]:
    proxy = {"pool": "app"}
    return [{"path": {"prefix": "/"}, "proxy": proxy}] + [
        {"path": {"prefix": f"/{name}/"}, "proxy": proxy, "cache": {"store": store} | cache} | BESIDES.get(name, {})
        for name, cache in ROUTES.items()] + [
        # What changes something takes another way there.
        {"path": {"prefix": "/read/"}, "match": {"methods": ["POST"]}, "proxy": proxy}]


@dataclasses.dataclass
class Got:
    """A response as a client sees it. `whole`: it ended as its framing says."""
    status: int
    fields: list[tuple[str, str]]
    body: bytes = b""
    trailers: dict[str, str] = dataclasses.field(default_factory=dict)
    whole: bool = True

    def all(self, name: str) -> list[str]:
        return [value for key, value in self.fields if key.lower() == name.lower()]

    def field(self, name: str) -> str | None:
        values = self.all(name)
        return ", ".join(values) if values else None

    @property
    def age(self) -> int:
        return int(self.field("Age") or 0)

    @property
    def cache(self) -> str:
        """Of what use the cache was, in the words of $cache_status."""
        said = self.field("Cache-Status") or ""
        words = {"hit": "hit", "hit; detail=stale": "stale", "fwd=stale; fwd-status=304": "revalidated",
                 "fwd=miss; stored": "miss", "fwd=miss; collapsed": "collapsed", "fwd=miss": "pass",
                 "fwd=bypass": "bypass"}
        if not said:
            return "-"
        *owner, own = (words[entry.removeprefix("meridian; ")] for entry in said.split(", "))
        return {"hit": "peer", "collapsed": "peer", "stale": "stale"}.get(owner[0], own) if owner else own


def read_head(peer: Peer) -> Got:
    """The next head that is final."""
    while True:
        line, *fields = peer.until(b"\r\n\r\n")[:-4].decode("latin-1").split("\r\n")
        status = int(line.split(" ")[1])
        if status >= 200:
            pairs = (field.partition(":") for field in fields)
            return Got(status, [(name, value.strip()) for name, _, value in pairs])


def read_chunks(peer: Peer, got: Got) -> None:
    pieces = []
    try:
        while size := int(peer.until(b"\r\n").split(b";")[0], 16):
            pieces.append(peer.exactly(size))
            peer.until(b"\r\n")
    finally:
        got.body += b"".join(pieces)
    while (line := peer.until(b"\r\n")) != b"\r\n":
        name, _, value = line.decode("latin-1").partition(":")
        got.trailers[name] = value.strip()


def read_response(peer: Peer, method: str = "GET") -> Got:
    got = read_head(peer)
    if method == "HEAD" or got.status in (204, 304):
        return got
    try:
        if got.field("Transfer-Encoding"):
            read_chunks(peer, got)
        elif (length := got.field("Content-Length")) is not None:
            got.body = peer.exactly(int(length))
        else:
            while piece := peer.sock.recv(65536):
                got.body += piece
    except (EOFError, ConnectionResetError):
        got.whole = False
        got.body += peer.left
    return got


def request_bytes(path: str, method: str = "GET", fields: dict[str, str] | None = None, body: bytes | None = None,
                  host: str = WWW) -> bytes:
    lines = {"Host": host} | (fields or {})
    if body is not None:
        lines["Content-Length"] = str(len(body))
    text = "".join(f"{name}: {value}\r\n" for name, value in lines.items())
    return f"{method} {path} HTTP/1.1\r\n{text}\r\n".encode("latin-1") + (body or b"")


class CacheEdge(OneEdge):
    def __init__(self, folder, workers: int = 1, stores: list[dict] | None = None, **sections):
        super().__init__(folder, routes=cache_routes(), **sections)
        config = self.program.config
        config["workers"] = workers
        config["stores"] = stores or [{"name": "main", "memory": "64MiB"}]
        config["access_log"]["template"] = "$path $cache_status"
        config["services"][0]["error_pages"] = [{"status": [410], "body": "ours\n", "intercept": True}]
        self.enable_http3()
        self.kept_h3 = None

    def ask_h1(self, path: str, method: str = "GET", fields: dict[str, str] | None = None, body: bytes | None = None,
               host: str = WWW) -> Got:
        with self.client(timeout_s=20) as peer:
            peer.sock.sendall(request_bytes(path, method, {"Connection": "close"} | (fields or {}), body, host))
            return read_response(peer, method)

    def ask_h2(self, path: str, method: str = "GET", fields: dict[str, str] | None = None, body: bytes | None = None,
               host: str = WWW) -> Got:
        with H2(self.at) as h2:
            stream = h2.ask_raw((":method", method), (":scheme", "http"), (":authority", host), (":path", path),
                                *((name.lower(), value) for name, value in (fields or {}).items()), end=body is None)
            if body is not None:
                h2.data(stream, body, end=True)
            h2.until(lambda: h2.streams[stream].over or h2.closed)
            result = h2.streams[stream]
            if not result.heads:
                return Got(0, [], whole=False)
            trailers = {} if result.reset else {key: value for key, value in result.trailers.items() if key[0] != ":"}
            return Got(result.status, list(result.head.items()), result.body, trailers, result.reset is None)

    def ask_h3(self, path: str, method: str = "GET", fields: dict[str, str] | None = None, body: bytes | None = None,
               host: str = WWW) -> Got:
        with contextlib.nullcontext(self.kept_h3) if self.kept_h3 else connect(self.bridge.target, host) as h3:
            stream = h3.ask_raw((":method", method), (":scheme", "https"), (":authority", host), (":path", path),
                                *((name.lower(), value) for name, value in (fields or {}).items()), end=body is None)
            if body is not None:
                h3.data(stream, body, end=True)
            result = h3.result(stream)
            check_response(result, method, len(result.body))
            if result.status < 200:
                return Got(0, [], whole=False)
            return Got(result.status, result.header_lists[result.heads.index(result.head)], result.body, result.trailers,
                       result.ended)

    def rss_bytes(self) -> int:
        with open(f"/proc/{self.program.pid}/status", encoding="ascii") as status:
            return int(re.search(r"VmRSS:\s+(\d+) kB", status.read())[1]) * 1024


class Site:
    """One test's view of an edge: paths that no other test has, over one version of HTTP."""

    def __init__(self, edge: CacheEdge, version: str, name: str):
        self.edge, self.version, self.origin = edge, version, edge.origin
        self.name = f"{next(_numbers)}-{name}"
        self.scheme = "https" if version == "h3" else "http"
        self.ask = getattr(edge, f"ask_{version}")

    def client(self, timeout_s: float = 20):
        """A raw HTTP/1.1 connection, which reaches the edge over HTTP/3 if that is the site's version."""
        return self.edge.client(timeout_s, self.edge.bridge.at if self.version == "h3" else None)

    def ask_http1(self, data: bytes) -> bytes:
        """Sends raw bytes over TCP with the site's scheme, which is part of the cache key."""
        if self.scheme == "http":
            return self.edge.ask(data)
        cluster = self.edge.cluster
        return raw(cluster.https("eu-west-1"), data, tls_ca=str(cluster.authority.ca), server_name=WWW)

    @contextlib.contextmanager
    def one_handshake(self):
        """Meanwhile, HTTP/3 requests share one connection, which saves a long series most of its CPU time."""
        with connect(self.edge.bridge.target, WWW) as self.edge.kept_h3:
            try:
                yield
            finally:
                self.edge.kept_h3 = None

    def streams(self):
        """A connection of HTTP/3 if that is the site's version, or else of HTTP/2."""
        return connect(self.edge.bridge.target, WWW) if self.version == "h3" else H2(self.edge.at)

    def path(self, route: str = "plain", more: str = "") -> str:
        return f"/{route}/{self.name}{more}"

    def says(self, answer: Answer, route: str = "plain", more: str = "") -> str:
        """The origin answers so; the path."""
        path = self.path(route, more)
        self.origin.answers[path] = answer
        return path

    def get(self, path: str, method: str = "GET", body: bytes | None = None, host: str = WWW,
            **fields: str) -> Got:
        return self.ask(path, method, {name.replace("_", "-"): value for name, value in fields.items()}, body, host)

    def requests(self, path: str) -> list[Seen]:
        return self.origin.requests(path)

    def asked(self, path: str) -> int:
        return len(self.requests(path))
