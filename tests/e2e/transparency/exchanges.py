# SPDX-License-Identifier: Apache-2.0
"""What a seed decides: the edge's features, the origin's resources and the exchanges."""
import dataclasses
import email.utils
import gzip
import random
import zlib
from typing import Iterator

from cluster import WWW

KIB = 1024
SLICE = RETRY_BODY = 64 * KIB
BUFFER_REQUEST = 256 * KIB
# compress.min_size, a frame, a slice, a window, max_object, splicing and half of the store, the whole store
LIMITS = [1, KIB, 16 * KIB, SLICE, 128 * KIB, 256 * KIB, 512 * KIB, 1024 * KIB]
TEXT = random.Random(0).randbytes(1600 * KIB).hex().encode()
CLIENTS = ["http1", "http1-tls", "http2", "http2-tls", "http3"]
# `auto` is followed by what the origin offers. `connect` is HTTP/2 with extended CONNECT.
ORIGINS = ["http1", "http1-tls", "http2", "http2-tls", "auto-http1", "auto-http2", "auto-connect"]
SWITCHES = {"cache": 0.7, "compress": 0.4, "buffer_request": 0.25, "buffer_response": 0.3, "retries": 0.4,
            "guards": 0.3, "trusted": 0.3, "rescue": 0.15, "reloads": 0.3, "waf": 0.15}
CACHE_SWITCHES = {"disk": 0.5, "slices": 0.4, "max_object": 0.5}
KINDS = {
    "fresh": {"cache-control": "max-age=3600"},
    "vary": {"cache-control": "max-age=3600", "vary": "accept-language"},
    "encoded": {"cache-control": "max-age=3600", "vary": "accept-encoding"},
    "missing": {"cache-control": "max-age=3600"},
    "broken": {"cache-control": "max-age=3600"},  # the origin aborts each body
    "expired": {"cache-control": "max-age=60, stale-while-revalidate=3600", "age": "100"},
    "revalidated": {"cache-control": "public, no-cache"},
    "private": {"cache-control": "private, max-age=3600"},
    "cookie": {"cache-control": "max-age=3600", "set-cookie": "a=1\nb=2"},
    "no-store": {"cache-control": "no-store"},
    "signed": {},  # as in S3, Authorization covers Range
}
# The response to a request that comes before its resource is published.
EARLY = {"404": {":status": "404"}} | {kind: {":status": "200"} | KINDS[kind] for kind in ("private", "cookie", "no-store")}


def features(seed: int) -> set[str]:
    rng = random.Random(f"features {seed}")
    chosen = {name for name, share in SWITCHES.items() if rng.random() < share}
    chosen |= {name for name, share in CACHE_SWITCHES.items() if rng.random() < share and "cache" in chosen}
    return chosen | {rng.choice(ORIGINS)}


def http_date(seconds: int) -> str:
    return email.utils.formatdate(1_600_000_000 + seconds, usegmt=True)


def signature(headers: dict) -> str:
    signed = "host;range" if "range" in headers else "host"
    return f"AWS4-HMAC-SHA256 SignedHeaders={signed}, Signature={zlib.crc32(headers.get('range', '').encode())}"


@dataclasses.dataclass
class Resource:
    path: str
    kind: str
    size: int
    type: str
    framing: str  # "length", "chunked" or "close"
    validators: str  # "strong", "weak" or "date"
    ranges: bool
    trailers: bool
    versions: dict = dataclasses.field(default_factory=dict, repr=False)  # by site()

    @staticmethod
    def site(request: dict) -> str:
        return f"{request['x-forwarded-proto']}://{request['x-forwarded-host']}"

    def change(self, request: dict) -> None:
        self.versions[self.site(request)] = self.versions.get(self.site(request), 0) + 1

    def representation(self, request: dict) -> tuple[dict, bytes]:
        version = self.versions.get(self.site(request), 0)
        selector = {"vary": "accept-language", "private": "cookie", "cookie": "cookie", "no-store": "cookie"}
        encode = self.kind == "encoded" and "gzip" in request.get("accept-encoding", "")
        variant = f"{request.get(selector.get(self.kind))} {encode}"
        tag = zlib.crc32(f"{self.site(request)}{self.path} {version} {variant}".encode())
        body = TEXT[tag % 65536:tag % 65536 + self.size]
        headers = KINDS[self.kind] | {"content-type": self.type, "last-modified": http_date(version), "x-twice": "a\nb"}
        if self.validators != "date":
            headers["etag"] = "W/" * (self.validators == "weak") + f'"{tag:x}"'
        if self.ranges:
            headers["accept-ranges"] = "bytes"
        if encode:
            headers["content-encoding"], body = "gzip", gzip.compress(body, 0, mtime=0)
        return headers, body


@dataclasses.dataclass
class Exchange:
    number: int
    client: str
    headers: dict
    resource: Resource | None = None
    body: int | None = None  # its size
    trailers: dict = dataclasses.field(default_factory=dict)
    messages: list[int] = dataclasses.field(default_factory=list)  # sizes; each is sent after the echo of the last
    half_close: bool = False  # the client ends its side of the tunnel first
    piece: int = 1 << 20  # the size of each write, on both sides
    slow_origin: bool = False
    hints: bool = False  # 103
    fault: str | None = None  # "503" or "reset", at the edge's first attempt
    early: str | None = None  # a key of EARLY
    held: bool = False  # the origin behind the edge answers only when the test releases it
    manner: str | None = None  # "slow"; "stalls" until the rest of its round is done; "cancels"; "disconnects"
    leaves_after: int = 0  # bytes of the request body, or without one, of the response body

    def __str__(self) -> str:
        return " ".join(f"{name}={value}" for name, value in vars(self).items() if value or name == "body")

    @property
    def vanishes(self) -> bool:
        return self.manner in ("cancels", "disconnects")


class Generator:
    def __init__(self, seed: int):
        self.rng, self.features, self.count = random.Random(f"exchanges {seed}"), features(seed), 0
        self.resources = [self.resource(number) for number in range(12)]  # the first two are popular and cacheable

    def chance(self, share: float) -> bool:
        return self.rng.random() < share

    def size(self) -> int:
        limit = self.rng.choice(LIMITS)
        return self.rng.choice([limit - 1, limit, limit + 1, self.rng.randint(limit // 2, limit * 3 // 2)])

    def resource(self, number: int) -> Resource:
        pick = self.rng.choice
        kind = pick(["fresh"] * 3 + ["vary", "encoded", "expired", "revalidated"] if number < 2 else list(KINDS))
        framing = pick(["length"] * 4 + ["chunked"] * 2 + ["close"])
        if kind == "broken" and framing == "close":
            framing = "chunked"  # an abort must be recognizable
        return Resource(f"/{kind}/{number}" + pick(["", "", "?a=%2f&b"]), kind, self.size() + 2 * (kind == "broken"),
                        pick(["text/plain", "video/mp4"]), framing, pick(["strong"] * 4 + ["weak", "date"]),
                        self.chance(0.85), framing == "chunked" and self.chance(0.3))

    def range(self, size: int) -> str:
        def offset() -> int:
            return max(0, self.rng.choice([0, size - 1, size, SLICE - 1, SLICE, *self.rng.choices(range(size + 1), k=4)]))

        a, b, c, d = sorted(offset() for _ in range(4))
        return "bytes=" + self.rng.choice([
            f"{a}-{d}", f"{b}-{c}", f"{c}-{c + 99}", f"{b}-", "0-", f"-{b}", f"-{size + 1}", f"{size}-",
            f"{a}-{b},{c + 200}-{d + 200}", f"{c + 200}-{d + 200},{a}-{b}", f"{a}-{b},{size + 9}-"])

    def request(self, method: str, path: str, clients: list[str] = CLIENTS) -> Exchange:
        pick = self.rng.choice
        self.count += 1
        client = pick(clients)
        scheme = "http" if client in ("http1", "http2") else "https"
        headers = {":method": method, ":scheme": scheme, ":authority": WWW, ":path": path, "x-exchange": str(self.count),
                   "x-forwarded-proto": scheme, "x-forwarded-host": WWW, "cookie": f"user={pick('ab')}",
                   "accept-language": pick(["de", "en"]), "x-twice": "a\nb"}
        if "trusted" in self.features:
            headers |= {"x-forwarded-proto": pick(["https"] * 3 + ["http"]),
                        "x-forwarded-host": pick([WWW] * 7 + ["other.example"])}
        if self.chance(0.5):
            headers["accept-encoding"] = pick(["gzip", "gzip", "gzip", "br", "zstd", "gzip, br;q=0.5, zstd", "identity"])
        if self.chance(0.5):
            headers["te"] = "trailers"
        exchange = Exchange(self.count, client, headers, piece=pick([3000, 20000, 1 << 20, 1 << 20]),
                            slow_origin=self.chance(0.3), hints=self.chance(0.05))
        if self.chance(0.25):
            exchange.manner = pick(["slow", "stalls", "cancels", "disconnects"])
            exchange.leaves_after = pick([0, 1, self.size()])
        return exchange

    def download(self, resource: Resource) -> Exchange:
        pick = self.rng.choice
        exchange = self.request(pick(["GET"] * 6 + ["HEAD"]), resource.path)
        exchange.resource, headers = resource, exchange.headers
        current, body = resource.representation(headers)
        tag, date = current.get("etag", '"none"'), current["last-modified"]
        if resource.kind != "broken":
            if self.chance(0.5):
                headers["range"] = self.range(len(body))
                if self.chance(0.25):
                    headers["if-range"] = pick([tag, date, '"old"', http_date(-9)])
            if self.chance(0.25):
                tags, dates = pick([tag, '"old"', f'"old", {tag}', "*"]), pick([date, http_date(-9), http_date(9999)])
                headers |= pick([{"if-none-match": tags}, {"if-modified-since": dates}, {"if-match": tags},
                                 {"if-unmodified-since": dates}, {"if-none-match": tags, "if-modified-since": dates}])
        if self.chance(0.08):
            headers["cache-control"] = pick(["no-cache", "max-age=0", "no-store"])
        if exchange.client == "http1" and resource.kind != "broken" and self.chance(0.3):
            headers[":version"], exchange.hints = "HTTP/1.0", False
            headers.pop("te", None)
        if resource.kind == "signed":
            headers["authorization"] = signature(headers)
        return self.add_fault(exchange)

    def add_fault(self, exchange: Exchange) -> Exchange:
        repeatable = exchange.headers[":method"] in ("GET", "HEAD", "PUT", "DELETE") and (exchange.body or 0) <= RETRY_BODY
        if "retries" in self.features and repeatable and self.chance(0.2):
            exchange.fault = self.rng.choice(["503", "reset"])
        return exchange

    def add_body(self, exchange: Exchange, size: int) -> Exchange:
        exchange.body = size
        if self.chance(0.6):
            exchange.headers["content-length"] = str(size)
        elif self.chance(0.4) and ":protocol" not in exchange.headers:
            exchange.headers["trailer"], exchange.trailers = "x-sum", {"x-sum": str(size)}
        return exchange

    def upload(self) -> Exchange:
        pick = self.rng.choice
        exchange = self.request(pick(["POST", "POST", "PUT", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND", "GET"]),
                                pick(["/upload/200", "/upload/201", "/upload/204", "/upload/303", "/upload/500", "/refuse"]))
        if self.chance(0.9):
            self.add_body(exchange, self.size())
            if exchange.body and self.chance(0.25):
                exchange.headers["expect"] = "100-continue"
        return self.add_fault(exchange)

    def echo(self) -> Exchange:
        exchange = self.request("POST", "/echo")
        exchange.messages = [self.size() // 4 + 1 for _ in range(self.rng.randint(1, 4))]
        return self.add_body(exchange, sum(exchange.messages))

    def upgrade(self) -> Exchange:
        exchange = self.request("GET", self.rng.choice(["/tunnel"] * 5 + ["/refuse"]))
        exchange.headers[":protocol"] = self.rng.choice(["websocket", "websocket", "tcp"])
        exchange.messages = [self.size() // 2 + 1 for _ in range(self.rng.randint(0, 3))]
        # Extended CONNECT has no method and no body, so they need HTTP/1.1 at the client and the origin.
        if exchange.headers[":protocol"] == "tcp" and exchange.client.startswith("http1") and \
                not self.features & {"http2", "http2-tls"} and self.chance(0.8):
            exchange.headers[":method"] = "POST"
            self.add_body(exchange, self.size() // 8)
        elif exchange.client != "http1-tls" and not self.features & {"http1-tls", "auto-http1", "auto-http2"}:
            exchange.half_close = self.chance(0.5)  # asyncio cannot half-close TLS
        return exchange if exchange.body else self.add_fault(exchange)

    def crowd(self) -> list[Exchange]:
        """Clients that share the fetch of a new, large response. One of them stalls."""
        resource = dataclasses.replace(self.resource(0), kind="fresh", path=f"/crowd/{self.count}", type="video/mp4",
                                       size=self.rng.randint(300 * KIB, 3072 * KIB))
        crowd = [self.request("GET", resource.path, ["http2-tls", "http3"]) for _ in range(2)]
        for exchange in crowd:
            exchange.resource, exchange.slow_origin, exchange.manner = resource, True, None
        self.rng.choice(crowd).manner = "stalls"
        return [*crowd, self.download(resource)]

    def rounds(self, count: int) -> Iterator[list[Exchange]]:
        """The exchanges of a round run concurrently. A resource changes only between rounds."""
        while self.count < count:
            resource = self.rng.choice(self.resources + self.resources[:2] * 5)
            if self.chance(0.1):
                exchange = self.add_body(self.request("PUT", resource.path), 10)
                exchange.resource, exchange.manner = resource, None
                yield [exchange]
                resource.change(exchange.headers)
            elif resource.kind == "revalidated" and self.chance(0.5):
                resource.change({"x-forwarded-proto": "https", "x-forwarded-host": WWW})
            elif "cache" in self.features and self.chance(0.08):
                yield self.crowd()
            makers = [lambda: self.download(resource)] * 11 + [lambda: self.download(self.rng.choice(self.resources))] * 2
            makers += [self.upload] * 4 + [self.echo] + [self.upgrade] * 2
            yield [self.rng.choice(makers)() for _ in range(self.rng.choice([1, 1, 2, 4, 8]))]
