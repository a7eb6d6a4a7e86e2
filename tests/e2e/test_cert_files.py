# SPDX-License-Identifier: Apache-2.0
"""A missing, invalid or expired certificate file costs no certificate in use, and blocks no other."""
import datetime
import pathlib
import shutil
import socket
import ssl

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from one_edge import OneEdge
from ports import free_port
from program import NotReady
from wait import until

DAY_S = 86400


class Site(OneEdge):
    """One listener has the files a, b and c, and b also with an RSA key. Another has a directory with d."""

    def __init__(self, folder: pathlib.Path):
        super().__init__(folder)
        self.folder, self.serials = folder, {}
        (folder / "dir").mkdir()
        for name in "a", "b", "b-rsa", "c", "dir/d":
            self.issue(name)
        self.files = [{"certificate": str(folder / f"{name}.pem")} for name in ("a", "b", "b-rsa", "c")]
        self.ports = {"files": free_port(), "directory": free_port()}
        for name, certificates in ("files", self.files), ("directory", [{"directory": str(folder / "dir")}]):
            self.program.config["listeners"].append(
                {"name": name, "address": f"127.0.0.1:{self.ports[name]}", "tls": {"certificates": certificates}})
        self.program.write_config()

    def issue(self, name: str, from_s: int = -DAY_S, until_s: int = 90 * DAY_S, file: str | None = None) -> None:
        key = rsa.generate_private_key(65537, 2048) if "rsa" in name else ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, host_of(name))])
        now = datetime.datetime.now(datetime.timezone.utc)
        serial = x509.random_serial_number()
        certificate = (x509.CertificateBuilder(subject, subject, key.public_key(), serial)
                       .not_valid_before(now + datetime.timedelta(seconds=from_s))
                       .not_valid_after(now + datetime.timedelta(seconds=until_s)).sign(key, hashes.SHA256()))
        (self.folder / "new").write_bytes(certificate.public_bytes(serialization.Encoding.PEM) + key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
        (self.folder / "new").rename(self.folder / f"{file or name}.pem")
        if until_s > 0 and from_s < 60:
            self.serials[name] = serial

    def served(self, name: str) -> int:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, ssl.TLSVersion.TLSv1_2
        context.set_ciphers("ECDHE+aRSA" if "rsa" in name else "ECDHE+aECDSA")
        address = "127.0.0.1", self.ports["directory" if "/" in name else "files"]
        with context.wrap_socket(socket.create_connection(address, timeout=20), server_hostname=host_of(name)) as sock:
            return x509.load_der_x509_certificate(sock.getpeercert(True)).serial_number

    def renew(self, *names: str) -> None:
        """Afterwards, every name must have its latest valid certificate."""
        for name in names:
            self.issue(name)
        until(lambda: all(self.served(name) == self.serials[name] for name in names), f"{names} are renewed")
        assert {name: self.served(name) for name in self.serials} == self.serials

    def reports(self, text: str) -> None:
        until(lambda: text in self.cluster.ctl(self.program.name, "status"), f"status says: {text}", pause_s=0.5)


def host_of(name: str) -> str:
    return name.removesuffix("-rsa")[-1] + ".test"


@pytest.fixture
def site(tmp_path):
    it = Site(tmp_path)
    try:
        yield it.start()
    finally:
        it.stop()


def test_missing_files_block_no_renewal(site):
    (site.folder / "a.pem").unlink()
    (site.folder / "b-rsa.pem").write_text("damaged")
    site.renew("c", "dir/d")
    site.reports("a.pem")
    shutil.rmtree(site.folder / "dir")
    (site.folder / "c.pem").unlink()
    site.renew("b")
    (site.folder / "dir").mkdir()
    site.renew("a", "b-rsa", "c", "dir/d")


def test_a_valid_certificate_is_not_replaced_by_an_expired_or_future_one(site):
    site.issue("a", until_s=-60)
    site.issue("b", from_s=DAY_S)
    site.issue("dir/d", until_s=-60)
    site.renew("c")
    site.reports("a.pem: the certificate has expired")
    site.issue("c", until_s=-60, file="moved")
    site.files[-1]["certificate"] = str(site.folder / "moved.pem")
    site.reload()
    site.renew("b-rsa")
    site.reports("the certificate has expired")
    old = site.program.process
    try:
        with pytest.raises(NotReady, match="certificates.outdated"):
            site.program.start()
    finally:
        site.program.process = old
    site.renew("b-rsa")


def test_a_future_certificate_is_loaded_when_it_becomes_valid(site):
    site.issue("b", from_s=7)
    until(lambda: site.served("b") == site.serials["b"], "the certificate is served", pause_s=0.5)
