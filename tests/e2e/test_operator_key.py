# SPDX-License-Identifier: Apache-2.0
"""With an operator key, every command works through any member, and a signed request is served once, by one member."""
import contextlib
import http.client
import json
import os
import socket
import ssl
import subprocess

import pytest
import yaml

from cluster import CLIENTS, WWW, Cluster
from conductor import allow_drills
from member_peer import LETTER, WELCOME, Peer, field, fields, letter
from operator_keys import OperatorKey
from ports import free_port
from program import run_tool
from stall import slow_file
from wait import until

EDGE, GTM = "us-east-1", "gtm-1"
REMOTE = "192.0.2.1"  # on the test's own loopback interface: a client of this address counts as another host
UNDRAIN = "/drain?on=0"


class Site(Cluster):
    """eu-west is a large region, and `local` is its edge that knows no other."""

    def __init__(self, folder):
        super().__init__(folder)
        self.add_region("eu-west", 6)
        self.add_region("us-east", 1)
        self.add_gtm(GTM)
        self.alice, self.local = OperatorKey(self.keys, "alice"), ""
        self.open_port, self.tls_port = free_port(), free_port()
        for program in self.programs:
            program.config["admin"].update(audit_log="audit.log", cluster_listen=self.address[program.name])
        for edge in self.edges.values():
            edge.config.update(workers=1, stores=[{"name": "main", "memory": "16MiB"}])
            edge.config["pools"][0]["health_check"].update(interval="1s", timeout="5s")
            edge.config["services"][0]["routes"][0]["cache"] = {"store": "main"}
        self.edges[EDGE].config["admin"].update(
            listen=f"0.0.0.0:{self.open_port}", allow=[f"{REMOTE}/32"],
            tls={"listen": f"127.0.0.1:{self.tls_port}", **self.authority.issue("localhost")})

    def admin(self, member: str) -> str:
        return f"127.0.0.1:{self.open_port}" if member == EDGE else super().admin(member)

    def run(self, member: str, *words, status: int = 0, key: OperatorKey | None = None) -> str:
        return run_tool("meridianctl", *words, "--admin", f"cluster://{self.address[member]}", "--operator-key",
                        (key or self.alice).path, status=status, deadline_s=120)

    def connect(self, member: str) -> http.client.HTTPSConnection:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        return http.client.HTTPSConnection(self.address[member], 7948, timeout=30, context=context)

    def send(self, member: str, method: str, target: str, headers: dict, body: bytes = b"") -> tuple[int, str]:
        with contextlib.closing(self.connect(member)) as connection:
            connection.request(method, target, body, headers)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def recipient(self, member: str) -> str:
        status, text = self.send(member, "GET", "/", self.alice.sign("GET", "/", "?"))
        assert status == 421, text
        return json.loads(text)["recipient"]

    def changes(self, member: str) -> list[dict]:
        return json.loads(self.ctl(member, "audit", "--json"))["changes"]


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    subprocess.run(["ip", "addr", "add", REMOTE, "dev", "lo"], check=True)
    site = Site(tmp_path_factory.mktemp("operator"))
    try:
        allow_drills(site).start()
        (site.local,) = site.local_edges("eu-west")
        until(lambda: site.sees_all(GTM) and site.sees_all(EDGE), "the GTM and the other edge know all members", 60)
        yield site
    finally:
        site.stop()


@pytest.fixture(params=["gtm", "edge", "local"])
def member(site, request):
    return {"gtm": GTM, "edge": EDGE, "local": site.local}[request.param]


def test_every_command_works_through_any_member(site, member):
    origin = site.origins["us-east-origin-1"].address
    for line, expected in [
        ("status", "eu-west"),
        ("top --count 1", "us-east"),
        (f"explain {WWW} --client {CLIENTS['eu-west']}", "eu-west"),
        (f"drain service web --region us-east --ramp 0s --reason via-{member}", ""),
        ("override", f"via-{member}"),
        ("undrain service web --region us-east --ramp 0s", ""),
        (f"drain origin app {origin} --region us-east", "is drained, by operator alice"),
        ("drain list", "is drained, by operator alice"),
        (f"undrain origin app {origin} --region us-east", "no edge or origin drains"),
        (f"undrain edge {site.local}", f"undrained {site.local}"),
        ("drain list", "no edge or origin drains"),
        ("purge --all --wait", "confirmed 7/7"),
        ("pool list", "app"),
        (f"pool set app {origin} --weight 3 --at {EDGE}", "was changed"),
        ("keyring list", "FINGERPRINT"),
        ("dnssec", "signs no zones"),
        ("certificates", "serves 1 certificate"),
        (f"config show --at {GTM}", "meridian-gtm.yaml"),
        (f"config check --at {EDGE}", "is valid"),
        (f"config diff --at {site.local}", ""),
        (f"config apply --at {EDGE}", "applied"),
        (f"audit --at {GTM}", f"via-{member}"),
        ("events --all", EDGE),
        ("drill incident close", "no incident is open"),
    ]:
        assert expected in site.run(member, *line.split()), line
    assert "no such route" not in site.run(member, "dnssec", "ds-seen", "meridian.example", "1", status=1)


def test_a_change_to_one_edge_is_never_sent_to_an_arbitrary_one(site):
    assert "--at" in site.run(GTM, "drain", "edge", status=1)
    assert "--at" in site.run(GTM, "purge", "--all", "--here", status=64)
    site.run(GTM, "pool", "remove", "app", site.origins["us-east-origin-1"].address, status=1)


def test_both_audit_logs_name_the_operator_once(site):
    before = len(site.changes(GTM)), len(site.changes(EDGE))
    site.run(GTM, "undrain", "edge", EDGE)
    (forwarded,), (served,) = site.changes(GTM)[before[0]:], site.changes(EDGE)[before[1]:]
    assert forwarded["who"].startswith("operator alice at 127.")
    assert served["who"] == f"{forwarded['who']} through {GTM}"


def test_the_other_endpoints_accept_the_key_except_in_clear_from_another_host(site):
    def show(admin, status=0):
        return run_tool("meridianctl", "config", "show", "--admin", admin, "--operator-key", site.alice.path,
                        "--ca", site.authority.ca, status=status)

    for admin in site.admin(EDGE), f"https://localhost:{site.tls_port}", f"unix:{site.folder / EDGE / 'admin.sock'}":
        assert "listeners" in show(admin)
    assert "cluster://" in show(f"{REMOTE}:{site.open_port}", 77)


def test_without_a_key_the_error_mentions_it(site):
    assert "--operator-key" in site.ctl(GTM, "purge", "--all", status=77)
    assert "--operator-key" in site.ctl(site.local, "drain", "region", "us-east", status=69)
    assert "--operator-key" in run_tool("meridianctl", "status", "--admin", f"cluster://{site.address[GTM]}", status=77)


def test_a_large_binary_body_arrives_intact(site, member, tmp_path):
    (tmp_path / "noise").write_bytes(b"\0" + os.urandom(128 << 10))
    assert "noise" in site.run(member, "config", "diff", tmp_path / "noise", "--at", GTM, status=78)


def test_a_request_is_served_once_and_by_one_member(site):
    target = f"{UNDRAIN}&at=%40edge"
    headers = site.alice.sign("POST", target, site.recipient(EDGE))
    assert site.send(site.local, "POST", target, headers)[0] == 421
    assert site.send(EDGE, "POST", target, headers)[0] == 200
    status, text = site.send(EDGE, "POST", target, headers)
    assert status == 403 and "replay" in text


def test_an_altered_request_is_refused(site):
    recipient = site.recipient(EDGE)
    headers = site.alice.sign("POST", UNDRAIN, recipient)
    readdressed = {**site.alice.sign("POST", UNDRAIN, site.recipient(GTM)), "Meridian-Recipient": recipient}
    for request in [("PUT", UNDRAIN, headers), ("POST", "/drain?on=1", headers), ("POST", "/purge?on=0", headers),
                    ("POST", UNDRAIN, headers, b"x"), ("POST", UNDRAIN, readdressed)]:
        status, text = site.send(EDGE, *request)
        assert status == 403 and "does not match" in text
    assert "malformed" in site.send(EDGE, "POST", UNDRAIN, {**headers, "Signature": "meridian=:x:"})[1]
    assert site.send(EDGE, "POST", UNDRAIN, headers)[0] == 200


@pytest.mark.parametrize("skew_s", [-600, 600])
def test_clock_skew_is_named(site, skew_s):
    status, text = site.send(EDGE, "GET", "/", site.alice.sign("GET", "/", site.recipient(EDGE), skew_s=skew_s))
    assert status == 403 and "clock skew" in text


def test_the_serving_member_verifies_what_another_forwards(site):
    peer = Peer(site.admit("relay", "us-east", "edge"), site.keys / "cluster.keys")
    assert peer.dial((site.address[EDGE], site.ports.gossip)) == WELCOME

    def relay(target: str, headers: dict, method: int = 2) -> int:
        call = fields(letter(method, target))[38] + b"".join(
            field(number, headers[name].encode())
            for number, name in enumerate(["Signature-Input", "Signature", "Meridian-Recipient"], 13))
        peer.say(field(1, LETTER) + field(38, call))
        while not (message := peer.hear()).startswith(field(1, LETTER)):
            assert message, "the connection has ended"
        return fields(fields(message)[38][9:])[7]

    with contextlib.closing(peer):
        recipient, target = site.recipient(EDGE), f"{UNDRAIN}&at={EDGE}"
        headers = site.alice.sign("POST", target, recipient)
        assert relay(f"/drain?on=1&at={EDGE}", headers) == 403
        assert [relay(target, headers), relay(target, headers)] == [200, 403]
        for elsewhere in UNDRAIN, f"{UNDRAIN}&at={site.local}":  # as if the relay had lied about the recipient
            assert relay(elsewhere, site.alice.sign("POST", elsewhere, recipient)) == 403
        stream = f"/overview/stream?at={EDGE}"
        assert relay(stream, site.alice.sign("GET", stream, recipient), 1) == 400


def test_a_key_of_another_cluster(site):
    run_tool("meridianctl", "cluster", "init", site.folder / "other")
    key = OperatorKey(site.folder / "other", "alice")
    assert "not trusted: it belongs to another cluster" in site.run(GTM, "status", key=key, status=77)
    assert "key belongs to another cluster" in site.ctl(GTM, "status", "--operator-key", key.path, status=77)


def test_an_x509_server_is_not_a_member(site):
    assert "not trusted" in run_tool("meridianctl", "status", "--admin", f"cluster://127.0.0.1:{site.tls_port}",
                                     "--operator-key", site.alice.path, status=77)


def test_an_expired_key(site):
    key = OperatorKey(site.keys, "former", valid_s=-10)
    assert "has expired" in site.run(GTM, "status", key=key, status=77)
    status, text = site.send(GTM, "GET", "/", key.sign("GET", "/", site.recipient(GTM)))
    assert status == 403 and "has expired" in text
    run_tool("meridianctl", "cluster", "init", site.folder / "new", "--operator-key", key.path)


def test_a_key_file_shows_its_id(site, tmp_path):
    output = run_tool("meridianctl", "cluster", "operator", site.keys, "--name", "ana", "--out", tmp_path / "ana.key")
    key_id = (tmp_path / "ana.key").read_text().splitlines()[0].split("the ID ")[1].split(".")[0]
    assert len(key_id) == 16 and key_id in output


def test_an_evicted_key(site):
    key = OperatorKey(site.keys, "bob")
    site.run(GTM, "status", key=key)
    site.run(site.local, "cluster", "evict", site.keys, key.id)
    until(lambda: "evicted" in site.run(GTM, "status", key=key, status=77), "the GTM refuses the key")
    site.run(GTM, "status")


@pytest.mark.parametrize("at", [(), ("--at", EDGE)], ids=["direct", "forwarded"])
def test_a_key_can_evict_itself(site, at):
    key = OperatorKey(site.keys, f"self-{len(at)}")
    assert "is evicted" in site.run(GTM, "cluster", "evict", site.keys, key.id, *at, key=key, status=1)
    until(lambda: "evicted" in site.run(GTM, "status", key=key, status=77), "the GTM refuses the key")


def open_stream(site, connection, key: OperatorKey):
    connection.request("GET", "/overview/stream", headers=key.sign("GET", "/overview/stream", site.recipient(GTM)))
    response = connection.getresponse()
    assert response.status == 200
    return response


def has_ended(stream) -> bool:
    try:
        return not stream.readline()
    except (http.client.IncompleteRead, ConnectionError, ssl.SSLError):
        return True


@pytest.mark.parametrize("cause", ["eviction", "expiry"])
def test_a_stream_ends_with_its_key(site, cause):
    key = OperatorKey(site.keys, f"until-{cause}", 10 if cause == "expiry" else 86400)
    with contextlib.closing(site.connect(GTM)) as first, contextlib.closing(site.connect(GTM)) as second:
        stream, other = open_stream(site, first, key), open_stream(site, second, site.alice)
        if cause == "eviction":
            site.run(GTM, "cluster", "evict", site.keys, key.id)
        until(lambda: has_ended(stream) or has_ended(other), "a stream ends", 40, 0)
        assert not any(has_ended(other) for _ in range(4))


def test_a_pending_response_is_withheld_from_an_evicted_key(site):
    key = OperatorKey(site.keys, "carol")
    with contextlib.closing(site.connect(GTM)) as connection:
        with slow_file(site.gtms[GTM].path) as is_reading:
            connection.request("POST", "/config/check", headers=key.sign("POST", "/config/check", site.recipient(GTM)))
            until(is_reading, "the check reads the file")
            site.run(GTM, "cluster", "evict", site.keys, key.id)
            until(lambda: "evicted" in site.run(GTM, "status", key=key, status=77), "the GTM refuses the key")
        assert connection.getresponse().status == 403


def test_the_cluster_endpoint_serves_and_logs_nothing_unsigned(site):
    n_logged = site.gtms[GTM].log().count("admin.refused")
    for target in "/", "/healthz", "/metrics", "/dashboard", "/nothing", f"/status?at={EDGE}":
        assert site.send(GTM, "GET", target, {})[0] == 403
    assert site.send(GTM, "POST", "/evictions", {"Content-Length": "20000"})[0] == 413
    assert site.gtms[GTM].log().count("admin.refused") <= n_logged + 1


def test_idle_connections_do_not_lock_operators_out(site):
    with contextlib.ExitStack() as stack:
        idle = [stack.enter_context(socket.create_connection((site.address[GTM], 7948), 20)) for _ in range(80)]
        assert idle[0].recv(1) == b""
        site.run(GTM, "override")
        site.ctl(GTM, "override")


def test_a_drill_runs_through_an_edge_that_knows_no_gtm(site, tmp_path):
    path = tmp_path / "drill.yaml"
    path.write_text(yaml.safe_dump({
        "name": "trial", "owner": "alice", "hypothesis": "Nothing happens.", "baseline": "2s", "duration": "3s",
        "target": {"region": "eu-west"}, "fault": {"kind": "brownout", "latency": "10ms"},
        "limits": {"capacity": 100, "regions_up": 1}, "abort": {"p99_floor": "1m", "observer_timeout": "1m"},
        "objectives": {"availability": 50},
        "clients": {"url": f"http://{WWW}:{site.ports.http}/", "resolvers": [site.dns(GTM)], "timeout": "10s"},
        "observers": [{"name": "dublin", "subnet": CLIENTS["eu-west"], "clients": 5, "member": EDGE}]}))
    until(lambda: site.run(site.local, "drill", "plan", path), "the drill may begin", 60, 0.5)
    site.run(site.local, "drill", "run", path, "--out", tmp_path)
    assert any(change["target"].startswith("/drill/fault") and change["who"].endswith(f"through {GTM}")
               for change in site.changes(site.local))


def test_the_endpoint_survives_an_upgrade_but_signatures_do_not(site):
    headers = site.alice.sign("POST", UNDRAIN, site.recipient(EDGE))
    assert site.send(EDGE, "POST", UNDRAIN, headers)[0] == 200
    old = site.edges[EDGE].process
    site.edges[EDGE].start()
    assert old.wait(60) == 0
    assert site.send(EDGE, "POST", UNDRAIN, headers)[0] == 421
    site.run(EDGE, "undrain", "edge")


def test_a_standalone_member_cannot_have_the_endpoint(site, tmp_path):
    config = {key: value for key, value in site.edges[EDGE].config.items() if key not in ("cluster", "drills")}
    (tmp_path / "edge.yaml").write_text(yaml.safe_dump(config))
    assert "`cluster_listen` needs" in run_tool("meridian-edge", "--check", tmp_path / "edge.yaml", status=78)
