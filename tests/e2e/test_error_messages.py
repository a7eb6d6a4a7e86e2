# SPDX-License-Identifier: Apache-2.0
"""Startup failures name what failed, the value, the cause and the remedy; a member with a slow clock joins."""
import errno
import os
import pathlib
import re
import socket
import subprocess
import time

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from cluster import Cluster
from member_peer import field, fields
from program import NotReady, Program, run_tool
from wait import until

EDGE, GTM = "eu-west-1", "gtm-1"
HOUR_S = 3600
BARE_ERRNO = re.compile("(" + "|".join(re.escape(os.strerror(code)) for code in errno.errorcode) + r')"?$', re.M)


@pytest.fixture
def site(empty_cluster) -> Cluster:
    empty_cluster.add_region("eu-west", 1)
    del empty_cluster.add_gtm(GTM).config["geography"]  # it takes a while to load
    empty_cluster.gtms[GTM].write_config()
    return empty_cluster


def check_text(text: str, *expected: object) -> None:
    assert not BARE_ERRNO.search(text) and "Invalid argument" not in text, text
    assert all(" msg=" in line for line in text.splitlines() if re.search(r"Z (warn|error) ", line)), text
    last = [line for line in text.splitlines() if "Z info " not in line][-1]
    assert all(str(part) in last for part in expected), last


def check_failure(program: Program, *expected: object) -> None:
    """The last error alone must be enough."""
    program.write_config()
    with pytest.raises(NotReady):
        program.start()
    assert program.process.returncode > 0
    check_text(program.log(), *expected)


def redate(cluster: Cluster, program: Program, from_s: int, until_s: int) -> None:
    """Issues the member's certificate again, with dates relative to now."""
    path = pathlib.Path(program.config["cluster"]["identity"], "member.crt")
    old = fields(fields(path.read_bytes())[1])
    now_s = int(time.time())
    body = b"".join(field(number, value) for number, value in (old | {5: now_s + from_s, 6: now_s + until_s}).items())
    key = Ed25519PrivateKey.from_private_bytes(bytes.fromhex((cluster.keys / "cluster.key").read_text()))
    path.write_bytes(field(1, body) + field(2, key.sign(b"meridian certificate 1" + body)))


def test_bad_identity_files(site):
    program = site.gtms[GTM]
    identity = pathlib.Path(program.config["cluster"]["identity"])
    for path, content, remedy in (
            (identity / "member.key", None, "meridianctl cluster admit"),
            (identity / "member.key", b"zz\n", "64 hexadecimal digits"),
            (identity / "member.crt", b"garbage", "certificate is malformed"),
            (site.keys / "cluster.keys", None, "check cluster.keyring"),
            (site.keys / "cluster.keys", b"garbage\n", "no `cluster` line")):
        path.rename(path.with_suffix(".good"))
        if content:
            path.write_bytes(content)
            path.chmod(0o600)
        check_failure(program, "cannot start", path, remedy)
        path.with_suffix(".good").replace(path)
    (identity / "evictions").mkdir()
    check_failure(program, "cannot start", "eviction list", "a file is expected")


def test_bad_paths_addresses_and_users(site, tmp_path):
    program = site.edges[EDGE]
    (tmp_path / "short").write_text("x")
    (tmp_path / "short").chmod(0o600)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        for section, key, value, remedy in (
                ("process", "pid_file", f"{tmp_path}/none/pid", "check the path"),
                ("process", "upgrade_socket", f"{tmp_path}/short", "move it away"),
                ("process", "user", "no-such-user", "check process.user"),
                ("admin", "socket", f"{tmp_path}/none/admin.sock", "check the path"),
                ("admin", "audit_log", str(tmp_path), "a file is expected"),
                ("admin", "token_file", f"{tmp_path}/short", "openssl rand"),
                ("admin", "listen", f"127.0.0.1:{taken.getsockname()[1]}", "stop the process that holds it"),
                ("cluster", "listen", "192.0.2.1:7946", "this host lacks the address")):
            good = program.config[section]
            program.config[section] = good | {key: value}
            check_failure(program, "cannot start", value, remedy)
            program.config[section] = good
    program.config["log"] = {"target": "file", "file": f"{tmp_path}/none/log"}
    check_failure(program, "cannot open the log", f"{tmp_path}/none/log", "check the path")


def test_too_few_descriptors(site):
    for program in site.programs:
        program.prefix = ["prlimit", "--nofile=16"]
        check_failure(program, "cannot start", "ulimit -n")


def test_a_member_whose_clock_is_behind_its_certificate_joins(site):
    issued = fields(fields(pathlib.Path(site.gtms[GTM].config["cluster"]["identity"], "member.crt").read_bytes())[1])
    assert issued[5] <= time.time() - HOUR_S, "certificates are backdated for members of release 0.1.0"
    for program in site.programs:
        redate(site, program, 600, 100 * HOUR_S)
    site.start().settle()


def test_certificate_dates_and_the_clock_are_named(site):
    for program in site.programs:
        redate(site, program, 24 * HOUR_S, 100 * HOUR_S)
        check_failure(program, "member.crt", "not valid until 2", "this host's clock says 2", "check NTP")
        redate(site, program, -100 * HOUR_S, -600)
        check_failure(program, "member.crt", "expired at 2", "this host's clock says 2", "meridianctl cluster admit")


def test_the_peer_names_the_member_whose_certificate_it_rejects(site):
    edge, gtm = site.edges[EDGE], site.gtms[GTM]

    def starts_before_it_expires() -> bool:
        lifetimes_s.append(2 * lifetimes_s[-1])
        redate(site, edge, -HOUR_S, lifetimes_s[-1])
        try:
            return bool(edge.start())
        except NotReady:
            return False
    lifetimes_s = [1]
    until(starts_before_it_expires, "the edge runs", 60)
    expires_at = time.time() + lifetimes_s[-1] + 1
    until(lambda: time.time() > expires_at, "the certificate expires", 120)
    gtm.start()
    line = until(lambda: re.search(".*cluster.certificate_rejected.*", gtm.log()), "the GTM reports the certificate", 60)
    check_text(line[0], f"member={EDGE}", "expired at", "clock says")


def test_tls_files(site, tmp_path):
    edge, good = site.edges[EDGE], site.certificate

    def openssl(words: str) -> None:
        subprocess.run(["openssl", *words.split()], check=True, capture_output=True, cwd=tmp_path)

    def check(*expected: str, status: int = 78, **files: str) -> None:
        edge.config["listeners"][1]["tls"]["certificates"] = [good | {key: str(tmp_path / name) for key, name in files.items()}]
        edge.write_config()
        output = run_tool("meridian-edge", "--check", edge.path, status=status)
        check_text(output)
        assert all(part in output for part in (*expected, *files.values())), output
    openssl(f"pkey -in {good['key']} -aes128 -passout pass:secret -out locked.key")
    openssl(f"pkey -in {good['key']} -outform DER -out der.key")
    openssl(f"x509 -in {good['certificate']} -outform DER -out der.crt")
    openssl(f"pkcs12 -export -in {good['certificate']} -inkey {good['key']} -passout pass: -out both.pfx")
    openssl(f"x509 -in {good['certificate']} -key {good['key']} -days -1 -out expired.crt")
    (tmp_path / "empty.crt").touch()
    (tmp_path / "reversed.crt").write_text(2 * site.authority.ca.read_text() + pathlib.Path(good["certificate"]).read_text())
    check("has a passphrase", "openssl pkey", key="locked.key")
    check("is DER", key="der.key")
    check("belongs to another", key="ca/ca.key")
    check("check the path", key="missing.key")
    check("is DER", certificate="der.crt")
    check("PKCS#12", certificate="both.pfx")
    check("is empty", certificate="empty.crt")
    check("is the third", "must be first", certificate="reversed.crt")
    check("has expired", status=0, certificate="expired.crt")


def test_meridianctl(tmp_path):
    stale = tmp_path / "stale.sock"
    with socket.socket(socket.AF_UNIX) as closed, socket.socket() as deaf:
        closed.bind(str(stale))
        deaf.bind(("127.0.0.1", 0))
        for admin, cause in ((f"unix:{tmp_path}/none.sock", "does not exist"), (f"unix:{stale}", "nothing listens"),
                             (f"127.0.0.1:{deaf.getsockname()[1]}", "connect")):
            check_text(run_tool("meridianctl", "status", "--admin", admin, status=69), admin, cause, "member is running")
    check_text(run_tool("meridianctl", "audit", "verify", tmp_path / "none", status=1), tmp_path / "none", "check the path")
    (tmp_path / "cluster.key").write_text("garbage")
    check_text(run_tool("meridianctl", "cluster", "admit", tmp_path, "--name", "a", "--region", "b", "--role", "edge",
                        "--out", tmp_path / "a", status=1), tmp_path / "cluster.key", "damaged")
