# SPDX-License-Identifier: Apache-2.0
"""Configuration files as people write them: short spellings work, and one mistake gives one error."""
import signal
import subprocess

import pytest

from clients import curl, dig
from origin import Origin
from ports import free_port
from program import BIN, Program, run_tool
from wait import until

EDGE = """\
node: {name: edge-1, region: eu}
listeners:
  - name: http
    address: 127.0.0.1:8080
pools:
  - name: app
    origins: [{address: "127.0.0.1:9000"}]
stores: [{name: main, memory: 32MiB}]
services:
  - name: web
    hosts: [a.test]
    routes:
      - path: {prefix: /}
        proxy: {pool: app}
        cache: {store: main}
"""
ZONE = "$TTL 60\n@ SOA ns hostmaster 1 60 60 60 60\n@ NS ns\nns A 192.0.2.53\n"


def check(directory, text: str) -> subprocess.CompletedProcess:
    (directory / "edge.yaml").write_text(text)
    return subprocess.run([BIN / "meridian-edge", "--check", "edge.yaml"], cwd=directory, capture_output=True,
                          text=True, timeout=60)


def from_text(directory, program: str, text: str) -> Program:
    it = Program(program, f"meridian-{program}", {}, directory)
    it.path.write_text(text)
    return it


@pytest.mark.parametrize("line, words", [
    ("path: /admin/\u00a0", 'edge.yaml:13:15: this value has a no-break space'),
    ("path: \u00a0/admin/", 'this value has a no-break space'),
    ("path: /admin/\u00a0# staff", 'this value has a no-break space'),
    ("path: {prefix: /admin/\u200b\u00a0}", 'this value has a no-break space'),
    ("path: /admin/\u200b", 'this value has a zero-width space'),
    ("path:\u00a0/admin/", "non-breaking space after the previous key's colon")])
def test_an_invisible_space_beside_a_value_is_named(tmp_path, line, words):
    done = check(tmp_path, EDGE.replace("path: {prefix: /}", line))
    assert done.returncode == 78 and words in done.stderr and "1 error" in done.stderr, done.stderr


@pytest.mark.parametrize("body", ["Bonjour\u00a0!", "'Bonjour\u00a0'"])
def test_a_no_break_space_inside_a_text_or_its_quotes_is_valid(tmp_path, body):
    done = check(tmp_path, EDGE + f"      - {{path: /hello, respond: {{body: {body}}}}}\n")
    assert (done.returncode, done.stderr) == (0, "")


def test_check_says_that_a_file_is_valid(tmp_path):
    done = check(tmp_path, EDGE)
    assert (done.returncode, done.stdout, done.stderr) == (0, "edge.yaml: the configuration is valid\n", "")


@pytest.mark.parametrize("old, new, message", [
    ("[a.test]", "[*.a.test]", "begins with * in quotes"),
    ("127.0.0.1:8080", "[::]:8080", "begins with : or [ in quotes"),
    ("    address:", "\taddress:", "spaces, not tabs"),
    ("127.0.0.1:8080", "127.0.0.1", "expected an IP address and port"),
    ("listeners:", "listners:", 'did you mean "listeners"'),
    ("pools:", "upstreams:", 'unknown key "upstreams"'),
    ("- name: app", "- nmae: app", 'did you mean "name"'),
    ("{name: main,", "{name: [main],", "expected a string"),
    ("proxy:", "porxy:", 'did you mean "proxy"'),
    ("{pool: app}", "{pol: app}", 'did you mean "pool"'),
    ("{prefix: /}", "{prefx: /}", 'did you mean "prefix"'),
    ("[a.test]", "a.test, b.test", "expected a list"),
    ('[{address: "127.0.0.1:9000"}]', "", "expected a list"),
    ("stores:", "access_log: /var/log/a.log\nstores:", "{file: ...}"),
    ("32MiB", "32MB/s", "expected a size"),
    ("32MiB", "32Mb", "expected a size"),
])
def test_one_mistake_gives_one_error(tmp_path, old, new, message):
    done = check(tmp_path, EDGE.replace(old, new))
    assert (done.returncode, done.stdout) == (78, "")
    assert message in done.stderr and done.stderr.endswith("edge.yaml: 1 error\n"), done.stderr


def test_independent_mistakes_are_reported_together(tmp_path):
    errors = check(tmp_path, EDGE.replace("32MiB", "lots").replace("{pool: app}", "{pool: ap}")).stderr
    assert '"lots"' in errors and '"ap"' in errors and errors.endswith("2 errors\n")


def test_check_names_what_would_fail_the_start(tmp_path):
    text = EDGE + 'cluster: {listen: "127.0.0.1:7946", keyring: keys/cluster.keys, identity: identity}\n'
    warnings = check(tmp_path, text + "process: {user: no-such-user}\nadmin: {listen: 'localhost:9', token_file: t}").stderr
    for cause in ("valid keyring", "identity directory", '"no-such-user"', "/t, which does not exist"):
        assert cause in warnings
    run_tool("meridianctl", "cluster", "init", tmp_path / "keys")
    assert "member.key: the file is missing" in check(tmp_path, text).stderr
    run_tool("meridianctl", "cluster", "admit", tmp_path / "keys", "--name", "edge-1", "--region", "eu", "--role", "edge",
             "--out", tmp_path / "identity")
    assert "cannot start" not in check(tmp_path, text).stderr
    assert "eu, not us" in check(tmp_path, text.replace("region: eu", "region: us")).stderr
    assert not (tmp_path / "identity/incarnation").exists()


def test_an_edge_with_short_spellings_serves_both_families(tmp_path):
    origin, port = Origin("app"), free_port()
    text = f"""\
node: {{name: edge-1, region: eu}}
workers: auto
log: {{level: INFO}}
timeouts: {{keep_alive: 1m30s, client_header: 60.5s}}
listeners:
  name: http
  address: :{port}
limits: {{client_rate: 100B/s}}
pools: {{name: app, panic_threshold: 50%, origins: "{origin.address}"}}
services:
  name: web
  hosts: a.test
  max_body: 1kB
  routes: {{path: {{prefix: /}}, proxy: {{pool: app}}}}
"""
    edge = from_text(tmp_path, "edge", text.replace(f" :{port}", f" 0.0.0.0:{port}"))

    def status(host: str, *options: str) -> int:
        return curl(f"http://{host}:{port}/", "-HHost:a.test", *options).status

    try:
        edge.start()
        assert (status("127.0.0.1"), status("[::1]")) == (200, 0)
        edge.path.write_text(text)
        edge.signal(signal.SIGHUP)
        until(lambda: status("[::1]") == 200, "the reload adds IPv6")
        edge.shut_down()
        edge.start()
        assert (status("127.0.0.1"), status("[::1]")) == (200, 200)
        assert [seen.header("X-Forwarded-For") for seen in origin.requests("/")[-2:]] == ["127.0.0.1", "::1"]
        assert [status("[::1]", "-d", "x" * size) for size in (1000, 1001)] == [200, 413]
    finally:
        edge.shut_down()
        origin.stop()
    both = EDGE.replace("127.0.0.1:8080", ':8080\n  - {name: v6, address: "[::]:8080"}')
    assert "another listener has the address" in check(tmp_path, both).stderr


def test_a_binary_upgrade_takes_over_a_dual_stack_listener(tmp_path):
    port = free_port()
    edge = from_text(tmp_path, "edge", EDGE.replace("127.0.0.1:8080", f":{port}") + f"process: {{upgrade_socket: {tmp_path}/t}}")
    try:
        old = edge.start().process
        edge.start()
        assert old.wait(60) == 0
        assert [curl(f"http://{host}:{port}/").status for host in ("127.0.0.1", "[::1]")] == [421, 421]
    finally:
        edge.shut_down()


def test_a_gtm_with_short_spellings_serves_both_families(tmp_path):
    port = free_port()
    (tmp_path / "zone").write_text(ZONE)
    gtm = from_text(tmp_path, "gtm", f"""\
node: {{name: gtm-1, region: eu}}
dns:
  listen: :{port}
  workers: auto
  zones: {{name: example.com., file: {tmp_path}/zone}}
""")
    try:
        gtm.start()
        for host in ("127.0.0.2", "::1"):
            for transport in ("+notcp", "+tcp"):
                assert dig(f"{host}:{port}", "ns.example.com", "A", transport, "+time=15").addresses == ["192.0.2.53"]
    finally:
        gtm.shut_down()
