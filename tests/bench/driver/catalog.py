# SPDX-License-Identifier: Apache-2.0
"""The scenarios. Each has a row in docs/reference/performance.md."""
from driver.cache_tiers import DiskHit, PeerHit
from driver.certificates import ManyCertificates
from driver.name_server import Dns, DnsOverTcp, Reload, Zones
from driver.production import Production
from driver.proxy import FullHandshake, HalfLoad, Http2, IdleConnections, Proxy, ResumedHandshake, StaticFile
from driver.quic import Http3
from driver.scenario import Scenario
from driver.two_workers import TwoWorkers
from driver.waf import Waf

EDGE: dict[str, Scenario] = {
    "h1-proxy-1k": Proxy("http", "/p/1k", has_floor=True),
    "tls-proxy-1k": Proxy("https", "/p/1k"),
    "tls-proxy-100k": Proxy("https", "/p/100k"),
    "h1-hit-1k": Proxy("http", "/c/1k"),
    "tls-hit-1k": Proxy("https", "/c/1k"),
    "tls-hit-100k": Proxy("https", "/c/100k"),
    "tls-disk-100k": DiskHit("https", "/c/100k", memory_mib=16, n_objects=12 * 16 * 1024 // 100),
    "peer-hit-1k": PeerHit("http", "/c/1k", memory_mib=1, n_objects=8000),
    "two-workers-hit": TwoWorkers("http", "/c/1k", n_connections=128),
    "gzip-50k-json": Proxy("http", "/z/json", headers=("Accept-Encoding: gzip",)),
    "production": Production("https", "/p/1k"),
    "waf": Waf(),
    "tls-full-handshake": FullHandshake("https", "/c/1k"),
    "tls-resumed-handshake": ResumedHandshake("https", "/c/1k", headers=("Connection: close",), n_connections=16),
    "h2-proxy-1k": Http2("https", "/p/1k"),
    "h2-hit-1k": Http2("https", "/c/1k"),
    "h3-proxy-1k": Http3("https", "/p/1k"),
    "h3-hit-1k": Http3("https", "/c/1k", n_requests=8000),
    "h3-hit-100k": Http3("https", "/c/100k", n_requests=400),
    "h1-file-1k": StaticFile("http", "/f/1k"),
    "h1-file-100k": StaticFile("http", "/f/100k"),
    "h1-file-10m": StaticFile("http", "/f/10m", n_connections=4),
    "tls-file-10m": StaticFile("https", "/f/10m", n_connections=4),
    "idle-http": IdleConnections("http", "/p/1k", n_connections=2000),
    "idle-https": IdleConnections("https", "/p/1k", n_connections=2000),
    "h1-half-load": HalfLoad("http", "/p/1k"),
    "tls-half-load": HalfLoad("https", "/p/1k"),
    "certs-10k": ManyCertificates("https", "/p/1k"),
}
DNS: dict[str, Scenario] = {
    "static": Dns(has_floor=True),
    "static-paced": Dns(rate_per_s=20_000, has_floor=True),
    "nxdomain": Dns("nxdomain", has_floor=True),
    "mixed": Dns("mixed", has_floor=True),
    "geo-ecs": Dns("geo", peers=("gdnsd", "gdnsd-mmdb", "knot-geo"), n_names=100, has_floor=True),
    "tcp": DnsOverTcp(),
    "signed": Dns(peers=("knot", "nsd"), gtm="gtm", is_signed=True),
    "signed-nx": Dns("nxdomain", peers=("knot", "nsd"), gtm="gtm", is_signed=True),
    "signed-geo": Dns("geo", peers=("knot-geo-signed",), gtm="gtm-geo-signed", n_names=100, is_signed=True),
    "reload": Reload(rate_per_s=20_000),
    "names-100k": Zones(),
    "names-1m": Zones(n_names=1_000_000),
    "zones-10k": Zones(n_zones=10_000, n_names=4),
}
SCENARIOS = EDGE | DNS
GROUPS = {
    "edge": list(EDGE),
    "dns": list(DNS),
    # The scenarios of --quick.
    "headline": ["tls-proxy-1k", "h1-proxy-1k", "h1-file-10m", "tls-full-handshake", "idle-https", "static", "geo-ecs"],
}
