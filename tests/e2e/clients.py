# SPDX-License-Identifier: Apache-2.0
"""The real clients that judge us: dig, curl, and a raw socket for what they refuse to send."""
import contextlib
import dataclasses
import http.client
import ipaddress
import re
import socket
import ssl
import subprocess


@dataclasses.dataclass
class DigAnswer:
    status: str
    flags: str
    addresses: list[str]
    scope: int | None
    text: str


def dig(server: str, name: str, rtype: str = "A", *options: str, subnet: str | None = None) -> DigAnswer:
    """dig at SERVER (host:port); a failure to answer is an AssertionError."""
    host, port = server.rsplit(":", 1)
    words = ["dig", f"@{host}", "-p", port, "+tries=1", "+time=2", name, rtype, *options]
    if subnet:
        words.append(f"+subnet={subnet}")
    done = subprocess.run(words, capture_output=True, text=True, timeout=20)
    text = done.stdout
    status = re.search(r"status: (\w+)", text)
    assert status, f"no answer from {server} for {name}:\n{text}{done.stderr}"
    flags = re.search(r"flags: ([a-z ]*);", text)
    scope = re.search(r"CLIENT-SUBNET: \S+/\d+/(\d+)", text)
    addresses = re.findall(rf"^\S+\s+\d+\s+IN\s+{rtype}\s+(\S+)$", text, re.M)
    return DigAnswer(status[1], flags[1] if flags else "", addresses, int(scope[1]) if scope else None, text)


def resolve(server: str, name: str, subnet: str) -> list[str]:
    """The IPv4 addresses for a client subnet. For polling: starting dig costs twenty times as much CPU."""
    import dns.edns, dns.exception, dns.message, dns.query  # only here, because the import is slow
    host, port = server.rsplit(":", 1)
    network = ipaddress.ip_network(subnet, strict=False)
    query = dns.message.make_query(name, "A", options=[dns.edns.ECSOption(str(network[0]), network.prefixlen)])
    try:
        response, _ = dns.query.udp_with_fallback(query, host, timeout=2, port=int(port))
    except dns.exception.Timeout:
        raise AssertionError(f"no answer from {server} for {name}") from None
    assert response.rcode() == dns.rcode.NOERROR, response.to_text()
    return [record.address for rrset in response.answer if rrset.rdtype == dns.rdatatype.A for record in rrset]


@dataclasses.dataclass
class CurlAnswer:
    status: int
    body: str
    exit: int
    error: str


def curl(url: str, *options: str) -> CurlAnswer:
    done = subprocess.run(["curl", "-sS", "--max-time", "20", "-w", "\n%{http_code}", *options, url],
                          capture_output=True, text=True, errors="replace", timeout=40)
    body, _, status = done.stdout.rpartition("\n")
    return CurlAnswer(int(status or 0), body, done.returncode, done.stderr)


def raw(address: str, data: bytes, timeout_s: float = 10, tls_ca: str | None = None,
        server_name: str | None = None) -> bytes:
    """Sends bytes and returns all that comes until the other side closes (or says nothing for a while)."""
    host, port = address.rsplit(":", 1)
    out = b""
    with socket.create_connection((host.strip("[]"), int(port)), timeout=timeout_s) as sock:
        if tls_ca:
            sock = ssl.create_default_context(cafile=tls_ca).wrap_socket(sock, server_hostname=server_name)
        try:
            sock.sendall(data)
            while piece := sock.recv(65536):
                out += piece
        except (TimeoutError, ConnectionError, ssl.SSLError):
            pass
        finally:
            sock.close()
    return out


def admin_get(admin: str, path: str) -> str:
    """A page of a program's admin port. Tests poll these, and starting curl each time would cost most of their CPU."""
    with contextlib.closing(http.client.HTTPConnection(admin, timeout=20)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        body = response.read().decode(errors="replace")
    assert response.status == 200, f"{admin}{path}: {response.status} {body}"
    return body


def metric(admin: str, name: str) -> float:
    """The sum over all series of one metric, from a program's admin port; `name{a="b"}`: over those with that label."""
    text = admin_get(admin, "/metrics")
    family, _, label = name.rstrip("}").partition("{")
    found = [value for labels, value in re.findall(rf"^{family}(\{{.*\}})? (\S+)$", text, re.M) if label in labels]
    assert found, f"{name} is not among the metrics at {admin}"
    return sum(map(float, found))
