# SPDX-License-Identifier: Apache-2.0
"""Pebble behind a proxy that injects faults, and adds what Debian 12's Pebble lacks: ARI and profiles."""
import base64
import datetime
import http.client
import http.server
import json
import os
import ssl
import subprocess
import threading

from clients import curl
from ports import free_port
from wait import until

LIFETIME_S = 160 * 3600
ARI = "/ari/"


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def problem(status: int, kind: str) -> tuple:
    return status, {}, json.dumps({"type": f"urn:ietf:params:acme:error:{kind}", "detail": "injected"}).encode()


def window(start_s: int, end_s: int, **more: str) -> tuple:
    start, end = (datetime.datetime.fromtimestamp(at, datetime.timezone.utc).isoformat() for at in (start_s, end_s))
    return 200, {"Retry-After": "1"}, json.dumps({"suggestedWindow": {"start": start, "end": end}, **more}).encode()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def forward(self, body: bytes) -> tuple:
        ca = self.server.ca
        connection = http.client.HTTPSConnection("localhost", ca.pebble_port, context=ca.trust, timeout=60)
        connection.connect()
        with ca.turn:
            connection.request(self.command, self.path, body, dict(self.headers))
            response = connection.getresponse()
            data = response.read()
        connection.close()
        if self.path == "/dir":
            directory = json.loads(data)
            directory.pop("renewalInfo", None)
            directory["meta"]["profiles"] = {"classic": "", "shortlived": ""}
            if ca.has_ari:
                directory["renewalInfo"] = ca.url + ARI
            data = json.dumps(directory).encode()
        return response.status, {name: value for name, value in response.getheaders()
                                 if name.lower() not in ("content-length", "transfer-encoding")}, data

    def respond(self) -> tuple | None:
        ca, body = self.server.ca, self.rfile.read(int(self.headers.get("Content-Length", 0)))
        payload = json.loads(body)["payload"] if body else ""
        payload = json.loads(base64.urlsafe_b64decode(payload + "==")) if payload else None
        ca.requests.append((self.path, payload))
        if payload == {}:
            ca.before_validation()
        if payload and "identifiers" in payload:
            ca.accounts.append(json.loads(base64.urlsafe_b64decode(json.loads(body)["protected"] + "=="))["kid"])
            ca.on_order(payload["identifiers"][0]["value"], self.client_address[0])
        if self.path.startswith(ARI):
            return ca.windows.get(self.path.removeprefix(ARI), ca.unknown_certificate)
        for fault in ca.faults:
            word, is_executed, response = fault
            if word in f"{self.path} {payload}":
                ca.faults.remove(fault)
                if is_executed:
                    self.forward(body)
                return response
        return self.forward(body)

    def serve(self) -> None:
        response = self.respond()
        self.close_connection = not response
        if response:
            status, headers, body = response
            self.send_response(status)
            for name, value in {**headers, "Content-Length": len(body)}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(b"" if self.command == "HEAD" else body)

    do_GET = do_HEAD = do_POST = serve

    def log_message(self, *_: object) -> None:
        pass


class Server(http.server.ThreadingHTTPServer):
    def handle_error(self, *_: object) -> None:
        """An edge that stops closes its connections at any time."""


class ProxiedCa:
    """It validates only if it has a `name_server`. `faults` has (text in the request, whether Pebble executes it, the response or None to
    close the connection); each is used once. `windows` has the ARI responses by certificate ID. It listens on `address`, or else
    on localhost."""

    def __init__(self, folder, authority, name_server: str = "", address: str = "", **pebble: object):
        own = authority.issue("localhost", "localhost", f"IP:{address}") if address else authority.issue("localhost")
        manage, self.pebble_port = free_port(), free_port()
        self.trust = ssl.create_default_context(cafile=authority.ca)
        self.turn = threading.Lock()  # Pebble 2.4 deadlocks if a new order overlaps a request for an authorization
        self.reset()
        (folder / "pebble.json").write_text(json.dumps({"pebble": {
            "listenAddress": f"127.0.0.1:{self.pebble_port}", "managementListenAddress": f"127.0.0.1:{manage}",
            "certificate": own["certificate"], "privateKey": own["key"], "certificateValidityPeriod": LIFETIME_S, **pebble}}))
        with open(folder / "pebble.log", "wb") as log:
            self.pebble = subprocess.Popen(
                ["pebble", "-config", folder / "pebble.json", "-dnsserver", name_server or f"127.0.0.1:{free_port()}"],
                stdout=log, stderr=log,
                env={**os.environ, "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_VA_ALWAYS_VALID": "0" if name_server else "1",
                     "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_AUTHZREUSE": "0"})
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(own["certificate"], own["key"])
        self.server = Server((address or "127.0.0.1", 0), Handler)
        self.server.socket = tls.wrap_socket(self.server.socket, server_side=True, do_handshake_on_connect=False)
        self.server.ca, self.url = self, f"https://{address or 'localhost'}:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()
        roots = folder / "roots.pem"
        roots.write_text(until(lambda: curl(f"https://localhost:{manage}/roots/0", "--cacert", str(authority.ca)).body,
                               "Pebble has its root", 120, 0.2))
        until(lambda: curl(f"{self.url}/dir", "--cacert", str(authority.ca)).status == 200, "Pebble serves", 60, 0.2)
        self.config = {"directory": f"{self.url}/dir", "directory_ca": str(authority.ca), "roots": str(roots), "agree_to_terms": True}

    def reset(self) -> None:
        self.requests, self.faults, self.windows, self.has_ari = [], [], {}, False
        self.accounts = []  # of each order
        self.unknown_certificate = problem(404, "malformed")

    def on_order(self, name: str, client: str) -> None:
        """For a subclass. `client` is an IP address."""

    def before_validation(self) -> None:
        """For a test to replace."""

    def payloads(self, key: str) -> list[dict]:
        return [payload for _, payload in self.requests if payload and key in payload]

    def stop(self) -> None:
        self.server.shutdown()
        self.server.server_close()
        self.pebble.kill()
        self.pebble.wait()
