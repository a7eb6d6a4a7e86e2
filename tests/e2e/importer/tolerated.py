# SPDX-License-Identifier: Apache-2.0
"""The differences from nginx and HAProxy that the differential test accepts. Each rule has a row of the same name under
"Remaining differences" in docs/reference/import.md."""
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


def is_clock(d: Difference) -> bool:
    if d.is_header("age") and d.expected and d.actual:  # a new second can begin between two requests
        return abs(int(d.theirs.header("age")) - int(d.ours.header("age"))) <= 1
    if d.is_header("expires") and d.expected and d.actual:
        theirs, ours = (email.utils.parsedate_to_datetime(exchange.header("expires"))
                        - email.utils.parsedate_to_datetime(exchange.header("date")) for exchange in (d.theirs, d.ours))
        return abs((theirs - ours).total_seconds()) <= 1
    is_replaced = d.is_header("expires") and not d.actual \
        and d.theirs.header("cache-control") == d.ours.header("cache-control") != ""
    return is_replaced or (d.is_header("date") and (d.actual is not None or d.theirs.status == 101))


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
    is_opaque = bool(d.actual) and not d.theirs.received
    return d.is_header("etag") and (is_opaque or d.theirs.status >= 400) \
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


def is_advisory_header(d: Difference) -> bool:
    statuses = {"allow": (204, 405), "accept-ranges": (206, 304), "retry-after": (429, 503)}
    if d.is_header("www-authenticate") and d.expected:
        return d.actual == [d.expected[0] + ', charset="UTF-8"']
    return d.part == "header" and d.expected is None and d.ours.status in statuses.get(d.name, ())


def is_forward_auth(d: Difference) -> bool:
    if "auth_request" not in d.case.file.read_text() + "".join(
            path.read_text() for path in d.case.file.with_suffix("").glob("*.conf")):
        return False
    is_sign_in = d.is_header("cache-control") and d.ours.status // 100 == 3 and d.actual == ["no-store"]
    is_failure = d.part == "status" and (d.expected, d.actual) == (500, 503) and not d.theirs.received
    is_dotdot = "/../" in urllib.parse.unquote(d.theirs.request.url) and d.ours.status == 400 and not d.ours.received
    return is_sign_in or is_failure or is_dotdot or (d.is_header("set-cookie") and d.expected is None)


def is_ambiguous_path(d: Difference) -> bool:
    path = urllib.parse.urlsplit(d.theirs.request.url).path
    return d.part == "status" and (d.expected, d.actual) == (403, 400) and bool(re.search(r"//|/\.\./|;", path))


def is_fixed_type(d: Difference) -> bool:
    extension = urllib.parse.unquote(urllib.parse.urlsplit(d.theirs.request.url).path).rpartition("/")[2]
    is_fixed = not d.theirs.received and "last-modified" not in d.theirs.headers
    return d.is_header("content-type") and is_fixed and "." in extension and d.actual == ["text/plain"]


def is_error_after_try_files(d: Difference) -> bool:
    return d.part == "header" and d.theirs.status in (502, 504) and d.expected is None \
        and bool(re.search(rf"(?is)add_header {d.name} .*try_files [^;]*@", d.case.file.read_text()))


def is_unreachable_origin(d: Difference) -> bool:
    return d.part == "status" and d.case.dialect == "haproxy" and (d.expected, d.actual) == (503, 502) \
        and not d.theirs.received


def is_untrusted_forwarding_header(d: Difference) -> bool:
    return d.is_origin_header("x-forwarded-proto") and d.actual is None \
        and d.expected == [d.theirs.request.headers.get("X-Forwarded-Proto")]


RULES: dict[str, Callable[[Difference], bool]] = {
    "Date and Expires": is_clock,
    "Server": is_server,
    "Hop-by-hop headers": is_hop_by_hop,
    "Body framing": is_framing,
    "HTTP version to origins": is_origin_version,
    "Built-in pages": is_built_in_page,
    "Relative Location": is_relative_location,
    "List headers": is_list_header,
    "ETag of files": is_file_etag,
    "Untrusted X-Forwarded-For": is_untrusted_forwarded_for,
    "Age": is_age,
    "Vary": is_vary,
    "Choice of origin": is_choice_of_origin,
    "Advisory headers": is_advisory_header,
    "Forward auth": is_forward_auth,
    "Ambiguous paths": is_ambiguous_path,
    "Type of a fixed response": is_fixed_type,
    "Errors after try_files": is_error_after_try_files,
    "Unreachable origin": is_unreachable_origin,
    "Untrusted forwarding headers": is_untrusted_forwarding_header,
}


def is_tolerated(difference: Difference) -> bool:
    return any(applies(difference) for applies in RULES.values())
