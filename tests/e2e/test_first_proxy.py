# SPDX-License-Identifier: Apache-2.0
"""meridian-edge --from ADDRESS --to ORIGIN, without a configuration file. The CA is pebble."""
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import tempfile

import pytest
import yaml

from acme_site import AcmeCluster, host_of
from clients import curl
from h2_origin import H2Origin
from origin import Origin
from ports import free_port
from program import BIN, Program, run_tool
from test_full_disk import Disk
from wait import until

HOST = host_of("eu-west-1")
ACME = ["--from", "example.com", "--to", ":8000", "--agree-to-terms"]


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("XDG_STATE_HOME", raising=False)
    monkeypatch.delenv("STATE_DIRECTORY", raising=False)


@pytest.fixture
def origin():
    origin = Origin("app")
    yield origin
    origin.stop()


@pytest.fixture
def edge(tmp_path):
    edge = Program("edge", "meridian-edge", {}, tmp_path)
    yield edge
    edge.shut_down()


def start(edge: Program, *flags: object) -> Program:
    edge.flags = list(map(str, flags))
    return edge.start()


def printed(*flags: object) -> dict:
    lines = run_tool("meridian-edge", *flags, "--print-config").splitlines()
    return yaml.safe_load("\n".join(line for line in lines if not line.startswith("command line:")))


def test_it_balances_reloads_and_stops(edge, origin):
    other, port = Origin("other"), free_port()
    try:
        start(edge, f"--from=127.0.0.1:{port}", "--to", origin.address.removeprefix("127.0.0.1"), f"--to=http://{other.address}/")
        until(lambda: curl(f"http://127.0.0.1:{port}/x", "-H", "Host: any.example") and origin.seen and other.seen, "both answer")
    finally:
        other.stop()
    assert origin.seen[0].header("Host") == "any.example"
    assert edge.says(f"edge.listening listen=127.0.0.1:{port} to={origin.address},{other.address}")
    assert edge.says("running as root; add --user NAME") == (os.geteuid() == 0) and not edge.says("process.user")
    edge.signal(signal.SIGHUP)
    until(lambda: edge.says('config.loaded file="command line" changes=0'), "the reload")
    assert curl(f"http://localhost:{port}/").status == 200
    edge.signal(signal.SIGINT)
    assert edge.wait() == 0


def test_several_workers_share_a_unix_socket(edge, origin):
    with tempfile.TemporaryDirectory() as short:
        path = pathlib.Path(short, "edge.sock")
        config = printed("--from", f"unix:{path}", "--to", origin.address)
        edge.path.write_text(yaml.safe_dump(config | {"workers": 3, "process": {"upgrade_socket": f"{short}/upgrade"}}))
        old = edge.start().process
        assert curl("http://localhost/", "--unix-socket", str(path)).status == 200
        edge.start()
        assert old.wait(timeout=60) == 0
        assert {curl("http://localhost/", "--unix-socket", str(path)).status for _ in range(6)} == {200}
        edge.signal(signal.SIGTERM)
        assert edge.wait() == 0 and not path.exists()


def test_a_failed_start_names_the_log_file(edge, origin, tmp_path):
    config = printed("--from", origin.address, "--to", ":1")
    edge.path.write_text(yaml.safe_dump(config | {"log": {"target": "file", "file": str(tmp_path / "error.log")}}))
    done = subprocess.run([BIN / "meridian-edge", edge.path], capture_output=True, text=True, timeout=60)
    assert done.returncode == 75 and f"the cause is in the log {tmp_path}/error.log" in done.stderr
    assert "listen.failed" in (tmp_path / "error.log").read_text()


def test_the_printed_file_is_the_same_proxy(edge, origin):
    port = free_port()
    edge.path.write_text(run_tool("meridian-edge", "--from", f"http://Example.com:{port}", "--to",
                                  origin.address.replace("127.0.0.1", "localhost"), "--print-config"))
    edge.start()
    assert {curl(f"http://127.0.0.1:{port}/", "-H", "Host: example.com", "-d", "x").status for _ in range(4)} == {200}
    assert curl(f"http://127.0.0.1:{port}/").status == 421


@pytest.mark.parametrize("address, listener, hosts", [
    (":8080", ":8080", None), ("8080", ":8080", None), ("localhost:8080", "127.0.0.1:8080", None),
    ("localhost", "127.0.0.1:80", None), ("[::1]:8080", "[::1]:8080", None), ("http://:443", ":443", None),
    ("app.localhost:8080", "127.0.0.1:8080", ["app.localhost"]), ("example.com:80", ":80", ["example.com"]),
    ("http://*.example.com/", ":80", ["*.example.com"]), ("unix:/tmp/edge.sock", "unix:/tmp/edge.sock", None)])
def test_plain_http_addresses(address, listener, hosts):
    config = printed("--from", address, "--to", ":8000")
    assert config["listeners"] == [listener] and config["services"][0].get("hosts") == hosts and "acme" not in config


def test_a_domain_name_defaults_to_lets_encrypt_and_the_state_home(tmp_path, monkeypatch):
    config = printed(*ACME)
    assert config["acme"]["directory"] == "https://acme-v02.api.letsencrypt.org/directory"
    assert config["listeners"] == [":80", {"address": ":443", "tls": {"certificates": [{"acme": "example.com"}]}}]
    assert config["services"][0]["https_only"] and config["state_directory"] == f"{tmp_path}/.local/state/meridian-edge"
    assert config == printed("--from", "https://EXAMPLE.com.:443/", *ACME[2:])
    assert run_tool("meridian-edge", "--check", *ACME).endswith("is valid\n") and not (tmp_path / ".local").exists()
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert printed(*ACME)["state_directory"] == f"{tmp_path}/meridian-edge"
    monkeypatch.setenv("STATE_DIRECTORY", "/var/lib/a:/var/lib/b")
    assert printed(*ACME)["state_directory"] == "/var/lib/a"


def test_origins_are_printed_as_a_pool_accepts_them():
    config = printed("--from", ":8080", "--to", ":8000", "--to", "http://app/", "--to", "unix:/run/app.sock")
    assert config["services"][0]["routes"] == [{"proxy": ["127.0.0.1:8000", "app:80", "unix:/run/app.sock"]}]


def test_the_help_says_what_reload_needs():
    assert "admin.socket" in run_tool("meridian-edge", "--help")


def test_an_origin_without_tls_is_explained(edge, tmp_path):
    plain, port = free_port(), free_port()
    origin = Program("origin", "meridian-edge", {
        "workers": 1, "listeners": [f"127.0.0.1:{plain}"], "services": [{"routes": [{"respond": {}}]}]}, tmp_path).start()
    try:
        start(edge, "--from", port, "--to", f"https://127.0.0.1:{plain}")
        assert curl(f"http://localhost:{port}/").status == 502
        until(lambda: edge.says("may not use TLS"), "the advice is logged")
    finally:
        origin.shut_down()


def test_values_stay_text():
    text = 'ü", x: [\\n] #${env.HOME}'
    config = printed(*ACME, "--state-directory", text, "--user", text)
    assert config["state_directory"] == f"{os.getcwd()}/{text}" and config["process"] == {"user": text}
    assert config["interpolate"] is False


@pytest.mark.parametrize("line, error", [
    ("--from :8080", "--to is missing"), ("--to :8000", "--from is missing"), ("--from --to=:1", "--from needs a value"),
    ("--from :1 --from :2 --to :3", "given twice"), ("--from :1 --to :2 edge.yaml", "cannot be combined"),
    ("--from :1 --to :2 --reload", "--reload needs a configuration file"), ("--from :1 --to app", "no port"),
    ("--from :1 --to :2 --to https://a", "or none does"), ("--from :8080 --to localhost:8080", "itself listens"),
    ("--from :99999 --to :1", "1 to 65535"), ("--from example.com/app --to :1", "path"),
    ("--from :1 --to http://u:SECRET@a", "password"), ("--from :1 --to :2 --user a\nb", "control characters"),
    ("--from example.com --to :1", "add --agree-to-terms"), ("--from :1 --to :2 --agree-to-terms", "no effect"),
    ("--from https://localhost --to :1", "needs a domain name"), ("--from :443 --to :1", "needs a domain name"),
    ("--from *.example.com --to :1 --agree-to-terms", "wildcard"), ("--from myhost:8080 --to :1", "--from http://myhost:8080"),
    ("--from https://example.com:80 --to :1 --agree-to-terms", "HTTP-01"),
    ("--from example.com --to :1 --agree-to-terms --user nobody", "needs --state-directory")])
def test_a_mistake_gets_one_line(line, error):
    said = run_tool("meridian-edge", "--check", *line.split(" "), status=64)
    assert error in said and said.count("\n") == 1 and "SECRET" not in said


@pytest.mark.parametrize("flag", ["--print-config-help", "--print-config", "--print"])
def test_abbreviations_still_print_the_reference(flag):
    assert run_tool("meridian-edge", flag).startswith("# meridian-edge\n")


def test_an_unusable_state_directory_ends_the_start(tmp_path):
    (tmp_path / "file").touch()
    assert "cannot be a directory" in run_tool(
        "meridian-edge", *ACME, "--acme-directory", "https://localhost:1/", "--state-directory", tmp_path / "file", status=78)


@pytest.mark.skipif(os.geteuid() != 0, reason="mounting a file system needs root")
def test_a_read_only_state_directory_ends_the_start(tmp_path):
    disk = Disk(tmp_path / "disk")
    try:
        disk.exhaust("read-only")
        assert "error storage.no_directory" in run_tool(
            "meridian-edge", *ACME, "--acme-directory", "https://localhost:1/", "--state-directory", disk.path, status=1)
    finally:
        subprocess.run(["umount", "-l", disk.path], check=True)


def test_an_https_origin_is_verified(edge, cluster, monkeypatch, tmp_path):
    tls, port = free_port(), free_port()
    origin = Program("origin", "meridian-edge", {
        "workers": 1, "listeners": [{"address": tls, "tls": {"certificates": [cluster.authority.issue("origin", "localhost")]}}],
        "services": [{"routes": [{"respond": {"body": "$scheme"}}]}]}, tmp_path).start()
    try:
        start(edge, "--from", port, "--to", f"https://localhost:{tls}")
        assert curl(f"http://localhost:{port}/").status == 502 and edge.stop() == 0
        monkeypatch.setenv("SSL_CERT_FILE", str(cluster.authority.ca))
        edge.start()
        assert curl(f"http://localhost:{port}/").body == "https"
    finally:
        origin.shut_down()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = AcmeCluster(tmp_path_factory.mktemp("acme"), {"eu-west": 1}, gtms=1)
    try:
        cluster.gtms["gtm-1"].start()
        cluster.start_authority()
        yield cluster
    finally:
        cluster.stop()


def start_https(edge, cluster, origin, *flags: object, ca=None, roots=None) -> str:
    """Returns the serial number of the certificate."""
    start(edge, "--from", f"{HOST}:{cluster.ports.https}", "--to", origin.address, "--agree-to-terms",
          "--acme-directory", f"https://localhost:{cluster.ca_port}/dir", "--acme-http-port", cluster.ports.http,
          "--acme-directory-ca", ca or cluster.authority.ca, "--acme-roots", roots or cluster.roots, *flags)
    return cluster.shared([cluster.edges["eu-west-1"]], HOST)


def test_a_domain_name_gets_a_certificate_and_keeps_it(edge, cluster, origin, tmp_path):
    serial = start_https(edge, cluster, origin, "--acme-contact", "ops@example.com")
    answer = curl(f"http://{HOST}:{cluster.ports.http}/a?b", "-iL", "--cacert", str(cluster.roots), "--connect-to", "::127.0.0.1:")
    assert answer.status == 200 and " 308 " in answer.body and f"https://{HOST}:{cluster.ports.https}/a?b" in answer.body
    assert [seen.header("X-Forwarded-Proto") for seen in origin.seen] == ["https"]
    state = tmp_path / ".local/state/meridian-edge"
    assert state.stat().st_mode & 0o777 == 0o700 and (state / f"acme/{HOST}.pem").exists()
    assert edge.stop() == 0
    assert start_https(edge, cluster, origin) == serial


@pytest.mark.skipif(os.geteuid() != 0, reason="changing the user needs root")
def test_it_gets_a_certificate_as_another_user(edge, cluster, origin):
    with tempfile.TemporaryDirectory() as name:
        shared = pathlib.Path(name)
        shared.chmod(0o755)
        start_https(edge, cluster, origin, "--user", "nobody", "--state-directory", shared / "a/state",
                    ca=shutil.copy(cluster.authority.ca, shared), roots=shutil.copy(cluster.roots, shared))
        assert (shared / f"a/state/acme/{HOST}.pem").stat().st_uid == pwd.getpwnam("nobody").pw_uid
        assert edge.stop() == 0 and not edge.says("process.root")


def test_a_grpc_origin_gets_http_2(edge):
    grpc, port = H2Origin(), free_port()
    try:
        start(edge, "--from", f"127.0.0.1:{port}", "--to", f"grpc://{grpc.address}")
        assert curl(f"http://127.0.0.1:{port}/call", "--http2-prior-knowledge").body == "fine"
    finally:
        grpc.stop()
    assert printed("--from", ":8080", "--to", "grpcs://app")["services"][0]["routes"] == [{"proxy": "grpcs://app"}]
