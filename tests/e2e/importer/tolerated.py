# SPDX-License-Identifier: Apache-2.0
"""The differences from nginx and HAProxy that the differential test accepts. Each rule has a row of the same name under
"Remaining differences" in docs/guides/proxy/migrating.md."""
import email.utils
import re
import urllib.parse
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from exchange import Exchange
from placement import loopback
from scenario import Case

# The default error pages of nginx and HAProxy, and nginx's page for a redirect.
BUILT_IN_PAGE = re.compile(rb"<hr><center>nginx[/\d.]*</center>|^<html><body><h1>\d{3} ")


@dataclass
class Difference:
    part: str
    name: str  # of a header
    expected: Any  # from nginx or HAProxy; for a header, the list of its values or None
    actual: Any
    case: Case
    theirs: Exchange
    ours: Exchange

    def __str__(self) -> str:
        request = self.theirs.request
        return (f"{request.method} {request.url} {request.headers or ''}: {self.part} {self.name}: "
                f"{self.case.dialect} {self.expected!r:.200}, edge {self.actual!r:.200}")

    def is_header(self, *names: str) -> bool:
        return self.part == "header" and self.name in names

    def is_origin_header(self, *names: str) -> bool:
        return self.part == "origin header" and self.name in names


@dataclass(frozen=True)
class Rule:
    name: str
    reason: str
    applies: Callable[[Difference], bool]


def is_clock(d: Difference) -> bool:
    if d.is_header("expires") and d.expected and d.actual:
        theirs, ours = (email.utils.parsedate_to_datetime(exchange.header("expires"))
                        - email.utils.parsedate_to_datetime(exchange.header("date")) for exchange in (d.theirs, d.ours))
        return abs((theirs - ours).total_seconds()) <= 1
    return d.is_header("date") and d.actual is not None


def is_server(d: Difference) -> bool:
    return d.is_header("server") and d.theirs.header("server").startswith("nginx")


def is_hop_by_hop(d: Difference) -> bool:
    if not d.is_header("connection", "keep-alive") and not d.is_origin_header("connection"):
        return False
    return d.theirs.status != 101 or str(d.expected).lower() == str(d.actual).lower()


def is_framing(d: Difference) -> bool:
    """The bodies are compared separately."""
    has_body = d.theirs.request.method != "HEAD"
    is_empty = d.is_origin_header("content-length") and (d.expected or ["0"]) == (d.actual or ["0"])
    return d.is_header("transfer-encoding") or (d.is_header("content-length") and has_body) or is_empty


def is_origin_version(d: Difference) -> bool:
    return d.part == "origin version" and (d.expected, d.actual) == ("HTTP/1.0", "HTTP/1.1")


def is_built_in_page(d: Difference) -> bool:
    is_haproxy_default = d.is_header("cache-control") and d.case.dialect == "haproxy" and d.expected == ["no-cache"]
    return bool(BUILT_IN_PAGE.search(d.theirs.body)) and (
        d.part == "body" or d.is_header("content-type") or is_haproxy_default)


def is_relative_location(d: Difference) -> bool:
    base = f"{urllib.parse.urlsplit(d.theirs.request.url).scheme}://{d.theirs.authority.lower()}"
    return d.is_header("location") and d.ours.header("location").startswith("/") \
        and d.expected == [base + d.ours.header("location")]


def is_list_header(d: Difference) -> bool:
    def members(values: list[str] | None) -> list[str]:
        return sorted(member.strip() for value in values or [] for member in value.split(","))
    if d.is_origin_header("x-forwarded-for") and d.expected and d.actual:
        return ", ".join(d.expected) == ", ".join(d.actual)
    return d.is_header("cache-control", "vary") and members(d.expected) == members(d.actual)


def is_file_etag(d: Difference) -> bool:
    return d.is_header("etag") and not d.theirs.received and bool(d.actual) \
        and bool(re.fullmatch(r'(W/)?"[0-9a-f]+-[0-9a-f]+"', d.theirs.header("etag")))


def is_untrusted_forwarded_for(d: Difference) -> bool:
    request = d.theirs.request
    claimed, client = loopback(request.headers.get("X-Forwarded-For", "")), loopback(request.client)
    return d.is_origin_header("x-forwarded-for") and d.actual == [client] \
        and ", ".join(d.expected or []) == f"{claimed}, {client}"


def is_age(d: Difference) -> bool:
    return d.is_header("age") and d.expected is None


def is_vary(d: Difference) -> bool:
    return d.is_header("vary") and d.expected is None and d.actual == ["Accept-Encoding"]


def is_choice_of_origin(d: Difference) -> bool:
    return d.part == "origins" and not d.theirs.request.balanced and len(d.expected) == len(d.actual) and all(
        a == b or any({a, b} <= set(pool) for pool in d.case.pools) for a, b in zip(d.expected, d.actual))


RULES = [
    Rule("Date and Expires", "They depend on the clock. The edge adds a missing Date, as RFC 9110 requires.", is_clock),
    Rule("Server", "nginx replaces the header with its own name.", is_server),
    Rule("Hop-by-hop headers", "Each proxy manages its own connections with Connection and Keep-Alive.", is_hop_by_hop),
    Rule("Body framing", "The same body may be sent with or without Content-Length.", is_framing),
    Rule("HTTP version to origins", "The edge sends HTTP/1.1 where nginx defaults to HTTP/1.0.", is_origin_version),
    Rule("Built-in pages", "Each proxy has its own text for errors and redirects.", is_built_in_page),
    Rule("Relative Location", "The edge sends a path where nginx adds the request's scheme and host.",
         is_relative_location),
    Rule("List headers", "Cache-Control, Vary and X-Forwarded-For may be one line or several, with the same members.",
         is_list_header),
    Rule("ETag of files", "The value is opaque, and the edge computes it differently.", is_file_etag),
    Rule("Untrusted X-Forwarded-For", "The edge appends to the client's list only if forwarded.trusted has the client.",
         is_untrusted_forwarded_for),
    Rule("Age", "The edge's cache sends Age, as RFC 9111 requires.", is_age),
    Rule("Vary", "The edge marks compressible responses with Vary: Accept-Encoding, even without gzip_vary.", is_vary),
    Rule("Choice of origin", "Among equal origins, a single request may go to another one.", is_choice_of_origin),
]


def is_tolerated(difference: Difference) -> bool:
    return any(rule.applies(difference) for rule in RULES)
