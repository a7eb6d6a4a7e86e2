# SPDX-License-Identifier: Apache-2.0
"""A directory of certificates, and `tls.session_tickets`."""
import copy
import pathlib
import shutil
import socket
import ssl
import subprocess

import pytest
import yaml

from one_edge import OneEdge
from pki import Pki
from ports import free_port
from program import run_tool
from wait import until


def place(edge, name: str, certificate: str, key: str | None = None, kind: str = "ec") -> None:
    """Issues a certificate for NAME.test. Without `key`, both go into one file."""
    files = edge.pki.issue(name, f"{name}.test", kind=kind) if key else edge.pki.bundle(name, f"{name}.test", kind=kind)
    (edge.certs / certificate).parent.mkdir(parents=True, exist_ok=True)
    for source, target in zip(files.values(), (certificate, key)):
        shutil.copy(source, edge.certs / target)


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    edge = OneEdge(tmp_path_factory.mktemp("certs"))
    edge.pki, edge.certs = Pki(edge.cluster.folder / "pki"), edge.cluster.folder / "certs"
    place(edge, "first", "00-default.pem")
    place(edge, "bare", "bare.test")
    place(edge, "stem", "stem.crt", "stem.key")
    place(edge, "suffix", "suffix.crt", "suffix.crt.key")
    place(edge, "dual", "dual.pem.ecdsa")
    place(edge, "dual", "dual.pem.rsa", kind="rsa")
    place(edge, "certbot", "certbot.test/fullchain.pem", "certbot.test/privkey.pem")
    place(edge, "secret", "secret/..data/tls.crt", "secret/..data/tls.key")
    place(edge, "hidden", ".hidden.pem")
    place(edge, "backup", "backup.pem.bak")
    for name in ("tls.crt", "tls.key"):
        (edge.certs / "secret" / name).symlink_to(f"..data/{name}")
    for name in ("stem.crt.issuer", "ca.crt", "secret/ca.crt", "certbot.test/chain.pem", "certbot.test/cert.pem"):
        shutil.copy(edge.pki.ca, edge.certs / name)
    for name in ("README", "stem.crt.ocsp", "certbot.test/README"):
        (edge.certs / name).write_text("no certificate\n")
    (edge.certs / "dhparam.pem").write_text("-----BEGIN DH PARAMETERS-----\nAA==\n-----END DH PARAMETERS-----\n")
    (edge.certs / "empty").mkdir()
    edge.port = free_port()
    edge.program.config["listeners"].append({"name": "directory", "address": f"127.0.0.1:{edge.port}",
                                             "tls": {"certificates": [{"directory": str(edge.certs)}]}})
    edge.program.write_config()
    try:
        yield edge.start()
    finally:
        edge.stop()


def served(edge, name: str, field: str = "subjectAltName"):
    context = ssl.create_default_context(cafile=edge.pki.ca)
    context.check_hostname = False
    with context.wrap_socket(socket.create_connection(("127.0.0.1", edge.port), timeout=20),
                             server_hostname=f"{name}.test") as sock:
        value = sock.getpeercert()[field]
    return value[0][1].removesuffix(".test") if field == "subjectAltName" else value


def s_client(edge, *options: object, name: str = "stem") -> str:
    """It sends a request and reads to the end, because the tickets of TLS 1.3 follow the handshake."""
    return subprocess.run(["openssl", "s_client", "-connect", f"127.0.0.1:{edge.port}", "-servername", f"{name}.test",
                           "-ign_eof", "-msg", *map(str, options)], input="GET / HTTP/1.0\r\n\r\n",
                          capture_output=True, text=True, timeout=30).stdout


def check(edge, tmp_path: pathlib.Path, status: int, **entry: object) -> str:
    config = copy.deepcopy(edge.program.config)
    config["listeners"][-1]["tls"]["certificates"] = [{key: str(value) for key, value in entry.items()}]
    (tmp_path / "edge.yaml").write_text(yaml.safe_dump(config))
    return run_tool("meridian-edge", "--check", tmp_path / "edge.yaml", status=status)


def test_each_layout_is_served(edge):
    names = ["first", "bare", "stem", "suffix", "dual", "certbot", "secret"]
    assert [served(edge, name) for name in names] == names
    assert {served(edge, name) for name in ("unknown", "hidden", "backup")} == {"first"}
    for kind in ("RSA", "ECDSA"):
        cipher = f"ECDHE-{kind}-AES128-GCM-SHA256"
        assert f"Cipher is {cipher}" in s_client(edge, "-tls1_2", "-cipher", cipher, name="dual")


@pytest.mark.parametrize("name", ["certbot.test", "secret"])
def test_the_directory_of_one_site(edge, tmp_path, name):
    assert "never served" not in check(edge, tmp_path, 0, directory=edge.certs / name)


def test_changes_need_no_reload(edge):
    serial = served(edge, "certbot", "serialNumber")
    (edge.certs / "broken.pem").touch()
    place(edge, "added", "added.crt", "added.key")
    place(edge, "certbot", "certbot.test/fullchain.pem", "certbot.test/privkey.pem")
    (edge.certs / "bare.test").unlink()
    until(lambda: served(edge, "added") == "added", "the new certificate is served")
    until(lambda: "broken.pem" in edge.program.log(), "the empty file is reported")
    (edge.certs / "broken.pem").unlink()
    assert served(edge, "bare") == "first" and served(edge, "certbot", "serialNumber") != serial


def test_check(edge, tmp_path):
    directory = tmp_path / "certs"
    assert f"cannot list {directory}" in check(edge, tmp_path, 78, directory=directory)
    directory.mkdir()
    assert "has no certificate" in check(edge, tmp_path, 78, directory=directory)
    assert "expected either" in check(edge, tmp_path, 78, directory=directory, key=edge.certs / "stem.key")
    shutil.copy(edge.certs / "stem.crt", directory)
    assert "put it in stem.key or stem.crt.key" in check(edge, tmp_path, 78, directory=directory)
    shutil.copy(edge.certs / "stem.key", directory)
    for name in ("y.pem", "z.pem"):
        shutil.copy(edge.certs / "00-default.pem", directory / name)
    assert "z.pem is never served" in check(edge, tmp_path, 0, directory=directory)


@pytest.mark.parametrize("name", ["first", "stem"])
@pytest.mark.parametrize("version", ["-tls1_2", "-tls1_3"])
def test_session_tickets_follow_a_reload(edge, tmp_path, version, name):
    edge.program.config["tls"] = {"session_tickets": True}
    edge.reload()
    until(lambda: "NewSessionTicket" in s_client(edge, version, "-sess_out", tmp_path / "session", name=name),
          "a ticket is issued")
    assert "Reused, " in s_client(edge, version, "-sess_in", tmp_path / "session", name=name)
    edge.program.config["tls"] = {"session_tickets": False}
    edge.reload()
    until(lambda: "NewSessionTicket" not in s_client(edge, version, name=name), "no ticket is issued")
    out = s_client(edge, version, "-sess_in", tmp_path / "session", name=name)
    assert "New, TLS" in out and "HTTP/1.1 " in out and "NewSessionTicket" not in out
