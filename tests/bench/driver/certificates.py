# SPDX-License-Identifier: Apache-2.0
"""Start-up time, memory and reload time of a proxy with many certificates."""
import datetime
import os
import signal
import socket
import ssl
import time
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from driver.process import TIMEOUT_S
from driver.proxy import Proxy
from driver.scenario import OncePerStart, Results, Sample, settled_cpu_ns
from driver.server import Server, Spec
from driver.testbed import Testbed

PEM = serialization.Encoding.PEM


def issue(name: str, key: ec.EllipticCurvePrivateKey, issuer: str, issuer_key: ec.EllipticCurvePrivateKey) -> bytes:
    """A server certificate if the name has a dot, or else a CA certificate."""
    now, is_ca = datetime.datetime.now(datetime.timezone.utc), "." not in name
    subject_name, issuer_name = (x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, cn)]) for cn in (name, issuer))
    builder = x509.CertificateBuilder(issuer_name, subject_name, key.public_key(), x509.random_serial_number(),
                                      now - datetime.timedelta(days=1), now + datetime.timedelta(days=89))
    builder = builder.add_extension(x509.BasicConstraints(is_ca, None), critical=True)
    if not is_ca:
        builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName(name)]), critical=False)
        builder = builder.add_extension(x509.ExtendedKeyUsage([x509.ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
        issuers = x509.AccessDescription(x509.oid.AuthorityInformationAccessOID.CA_ISSUERS, x509.UniformResourceIdentifier("http://ca.test/"))
        builder = builder.add_extension(x509.AuthorityInformationAccess([issuers]), critical=False)
    return builder.sign(issuer_key, hashes.SHA256()).public_bytes(PEM)


class Issuer:
    """An intermediate CA."""

    def __init__(self) -> None:
        self.key = ec.generate_private_key(ec.SECP256R1())
        self.certificate = issue("Intermediate", self.key, "Root", ec.generate_private_key(ec.SECP256R1()))

    def write(self, path: Path, name: str) -> bytes:
        """Writes a new certificate with its chain and its key. Returns the certificate in DER."""
        key = ec.generate_private_key(ec.SECP256R1())
        leaf = issue(name, key, "Intermediate", self.key)
        path.write_bytes(leaf + self.certificate + key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
        return ssl.PEM_cert_to_DER_cert(leaf.decode())


@dataclass
class ManyCertificates(Proxy, OncePerStart):
    """Meridian and HAProxy read a directory. nginx has a server block for each name."""
    n_certificates: int = 10_000

    def names(self) -> list[str]:
        return [f"site{i:06}.test" for i in range(self.n_certificates)]

    def specs(self, bed: Testbed) -> list[Spec]:
        blocks = "".join(f"server {{ listen 127.0.0.1:@HTTPS@; server_name {name}; ssl_certificate @CERTS@/{name}.pem; "
                         f"ssl_certificate_key @CERTS@/{name}.pem; }}\n" for name in self.names())
        edits = {"meridian": {"{certificate: '@CERT@', key: '@KEY@'}": "{directory: '@CERTS@'}"},
                 "nginx": {"  }\n}": f"  }}\nserver_names_hash_max_size 32768; server_names_hash_bucket_size 128;\n{blocks}}}"},
                 "haproxy": {"@PEM@": "@CERTS@"}}
        specs = [spec.edited(edits[spec.product]) for spec in super().specs(bed)]
        # HAProxy reloads on a signal only in master-worker mode.
        return [replace(spec, command=[*spec.command, "-W"]) if spec.product == "haproxy" else spec for spec in specs]

    def measure(self, bed: Testbed, specs: list[Spec]) -> Results:
        with ExitStack() as stack:
            self.directory, self.issuer = bed.new_directory(stack), Issuer()
            for name in self.names():
                self.last_certificate = self.issuer.write(self.directory / f"{name}.pem", name)
            self.last_name = name
            os.sync()
            results = super().measure(bed, specs)
        return results

    def start(self, bed: Testbed, spec: Spec, stack: ExitStack) -> Server:
        server = Server(bed, replace(spec, values=bed.tls_files | {"ORIGIN": "@PORT@", "CERTS": self.directory}), stack)
        self.wait_for_last_certificate(server)
        return server

    def wait_for_last_certificate(self, server: Server) -> None:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE

        def is_served() -> bool:
            with socket.create_connection(("127.0.0.1", server.ports["HTTPS"]), TIMEOUT_S) as sock:
                with tls.wrap_socket(sock, server_hostname=self.last_name) as connection:
                    return connection.getpeercert(binary_form=True) == self.last_certificate

        server.wait_until(is_served, f"serves the certificate of {self.last_name}")

    def sample(self, bed: Testbed, server: Server, stack: ExitStack) -> Sample:
        sample = {"Start-up, ms": (time.monotonic() - server.started_at) * 1000}
        settled_cpu_ns(server.pids(), interval_s=0.1)
        sample["Memory, MiB"] = server.memory_bytes() / (1 << 20)
        self.last_certificate = self.issuer.write(server.directory / "next.pem", self.last_name)
        began = time.monotonic()
        (server.directory / "next.pem").replace(self.directory / f"{self.last_name}.pem")
        server.process.send_signal(signal.SIGUSR2 if server.spec.product == "haproxy" else signal.SIGHUP)
        self.wait_for_last_certificate(server)
        return sample | {"Reload with one changed, ms": (time.monotonic() - began) * 1000}
