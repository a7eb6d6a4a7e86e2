# SPDX-License-Identifier: Apache-2.0
"""A cluster whose edges rescue, and one who knocks at their port for it with whatever papers he has."""
import base64
import datetime
import http.client
import pathlib
import signal
import socket
import ssl
import subprocess
import sys

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from cluster import WWW, Cluster
from member_peer import Peer, field, fields
from ports import free_port
from wait import until

EU, US, AP = "eu-west-1", "us-east-1", "ap-southeast-1"


class Rescuing(Cluster):
    def __init__(self, folder, sizes: dict[str, int]):
        super().__init__(folder)
        self.port = free_port()
        for region, size in sizes.items():
            self.add_region(region, size)
        self.add_gtm("gtm-1")
        for name, edge in self.edges.items():
            edge.config["listeners"].append({"name": "rescue", "address": self.door(name), "rescue": True})
            edge.config["node"]["capacity"]["requests_per_second"] = 100_000
            edge.config["pools"][0]["health_check"]["timeout"] = "10s"
            edge.write_config()

    def door(self, edge: str) -> str:
        return f"{self.address[edge]}:{self.port}"

    def connected_to(self, edge: str) -> set[str]:
        """The other ends of the connections at its door."""
        door = f"{int.from_bytes(socket.inet_aton(self.address[edge]), sys.byteorder):08X}:{self.port:04X}"
        rows = map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines())
        return {row[2] for row in rows if (row[1], row[3]) == (door, "01")}

    def rescue_connections_of(self, edge: str) -> set[tuple[str, str]]:
        """The local and remote address of each connection that it has opened to a rescue port."""
        rows = subprocess.check_output(["ss", "-Htnp", "state", "established", f"dport = :{self.port}"], text=True)
        return {tuple(row.split()[2:4]) for row in rows.splitlines() if f"pid={self.edges[edge].pid}," in row}

    def start(self) -> "Rescuing":
        for program in self.programs:
            program.write_config()
        return super().start()

    def web(self, edge: str) -> dict:
        return self.status(edge)["rescue"]["services"][0]

    def knows(self, edge: str, *regions: str) -> "Rescuing":
        until(lambda: tuple(target["region"] for target in self.web(edge)["targets"] if target["room_rps"] != 0)
              == regions, f"{edge} would turn to {regions}", 90)
        return self

    def counted(self, edge: str, what: str) -> int:
        return self.status(edge)["rescue"]["requests"][what]

    def reload(self, edge: str) -> None:
        before = self.metric(edge, "meridian_config_reloads_total")
        self.edges[edge].write_config()
        self.edges[edge].signal(signal.SIGHUP)
        until(lambda: self.metric(edge, "meridian_config_reloads_total") > before, "it has reloaded")

    def ask(self, path: str, edge: str = EU, body=None, **headers: str) -> http.client.HTTPResponse:
        conn = http.client.HTTPConnection(self.http(edge), timeout=30)
        conn.request("POST" if body else "GET", path, body,
                     {"Host": WWW} | {name.replace("_", "-"): value for name, value in headers.items()})
        answer = conn.getresponse()
        answer.body = answer.read()
        conn.close()
        return answer

    def served_by(self, path: str, edge: str = EU, **more) -> str | int:
        """The region of the scripted origin, or the status of an error."""
        answer = self.ask(path, edge, **more)
        return answer.body.decode().split("=")[1].split("-origin")[0] if answer.status == 200 else answer.status

    def id_of(self, name: str) -> str:
        return Peer(self.folder / name / "identity", self.keys / "cluster.keys").id.hex()

    def ends_at(self, identity: pathlib.Path, until_s: int) -> None:
        """The authority signs its certificate anew."""
        body = fields(fields((identity / "member.crt").read_bytes())[1]) | {5: 0, 6: until_s}
        packed = b"".join(field(*item) for item in body.items())
        signature = key_of(self.keys / "cluster.key").sign(b"meridian certificate 1" + packed)
        (identity / "member.crt").write_bytes(field(1, packed) + field(2, signature))


def key_of(file: pathlib.Path) -> Ed25519PrivateKey:
    return Ed25519PrivateKey.from_private_bytes(bytes.fromhex(file.read_text().strip()))


def papers(identity: pathlib.Path | None, key: Ed25519PrivateKey | None = None,
           protocol: int = ssl.PROTOCOL_TLS_CLIENT) -> ssl.SSLContext:
    """TLS that shows this member's certificate, with its key or with another."""
    context = ssl.SSLContext(protocol)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    if identity:
        key, pem, day = key or key_of(identity / "member.key"), serialization.Encoding.PEM, datetime.datetime(2020, 1, 1)
        shown = x509.CertificateBuilder(x509.Name([]), x509.Name([]), key.public_key(), 1, day, day).add_extension(
            x509.SubjectKeyIdentifier((identity / "member.crt").read_bytes()), False).sign(key, None)
        file = identity.parent / "shown.pem"
        file.write_bytes(shown.public_bytes(pem) +
                         key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
        context.load_cert_chain(file)
    return context


def marker(client: str = "203.0.113.66:1", guards: str = "", service: str = "web") -> tuple[str, str]:
    """As edge/rescue/rescue_header.c describes it."""
    parts = ["\x08", service, guards, "", "", "", client, "192.0.2.1:80", client] + [""] * 9
    packed = b"".join(len(part).to_bytes(2, "big") + part.encode() for part in parts)
    return "meridian-rescue", base64.b64encode(packed).decode()
