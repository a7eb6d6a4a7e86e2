# SPDX-License-Identifier: Apache-2.0
"""Configuration files without a node, names, hosts, paths or pools."""
import json
import signal
import socket

import pytest

from clients import admin_get, curl
from origin import Origin
from ports import free_port
from program import Program, run_tool
from wait import until

LISTENER = 'listeners: [":8080"]\n'
SERVICE = "services: [{routes: [{proxy: 8000}]}]\n"


def with_route(route: str) -> str:
    return f"{LISTENER}services: [{{routes: [{{{route}}}]}}]\n"


def with_origin(origin: str) -> str:
    return f"pools: [{{name: app, origins: [{origin}]}}]\n" + with_route("proxy: app")


def check(tmp_path, text: str, status: int) -> str:
    (tmp_path / "edge.yaml").write_text(text)
    return run_tool("meridian-edge", "--check", tmp_path / "edge.yaml", status=status)


@pytest.mark.parametrize("text", [
    LISTENER + SERVICE,
    "listeners: 8080\nservices: {routes: {proxy: 8000}}",
    "listeners:\n- :8080\n- localhost:8081\nservices:\n- routes:\n  - proxy: :8000",
    "node: {name: a}\n" + LISTENER + SERVICE,
    "node: {zone: a}\n" + LISTENER + SERVICE,
    with_route('proxy: "http://app:8000/"'),
    with_route("path: /api/*, proxy: {origin: 'https://app', upgrade: []}"),
    "pools: [{origins: [a:443], tls: {}}]\n" + with_route("proxy: {}"),
    "pools: [{origins: [a:1]}]\n" + with_route("proxy: {}"),
    "pools: [{name: app, origins: [a:1]}]\n" + with_route("proxy: app"),
    LISTENER + "services: [{hosts: a.example, routes: {proxy: 1}}, {hosts: '*', routes: {proxy: 2}}]",
])
def test_a_natural_spelling_is_valid(tmp_path, text):
    assert check(tmp_path, text, 0).endswith("the configuration is valid\n")


@pytest.mark.parametrize("text, error", [
    ("listen: 8080\n" + SERVICE, 'did you mean "listeners"?'),
    (LISTENER + "routes: [{proxy: 8000}]", "it belongs in `services[]`"),
    (LISTENER + "services: [{proxy: 8000}]", "it belongs in `services[].routes[]`"),
    ("listeners: [8080, 8080]\n" + SERVICE, "another listener has the address :8080"),
    (with_route("proxy: app"), "it has no port"),
    (with_route("proxy: {}"), "proxy: 127.0.0.1:8000"),
    (with_route("proxy: [a:1, 'https://b']"), "or none does"),
    (with_route("proxy: 'user:SECRET@a:1'"), "password"),
    (with_route("path: /api/, proxy: 'http://a/'"), "rewrite: {prefix: /}"),
    ("pools: [{name: app, origins: [a:1]}]\n" + with_route("proxy: ap"), 'did you mean "app"?'),
    ("pools: [{name: app, origins: [a:1]}]\n" + with_route("proxy: []"), "expected either"),
    ("pools: [{name: app, origins: [a:1]}]\n" + with_route("proxy: {pool: app, origin: a:1}"), "only one of"),
    ("pools: [{name: 'a:1', origins: [b:1]}]\n" + with_route("proxy: 'http://a:1'"), "rename that one"),
    ("pools: [{name: a, origins: [a:1]}, {origins: [a:1]}]\n" + with_route("proxy: a"), "more than one pool"),
    (LISTENER + "services: [{hosts: [], routes: {proxy: 1}}]", "at least one host"),
    (LISTENER + "services: [{hosts: a, routes: {proxy: 1}}, {routes: {proxy: 2}}]", "at least one host in `hosts`, which only"),
    (with_origin("':8000'"), 'write "127.0.0.1:8000"\n'),
    (with_origin("8000"), 'write "127.0.0.1:8000"\n'),
    (with_origin("{address: 'http://app'}"), 'write "app:80"\n'),
    (with_origin("'https://app'"), 'write "app:443", and add `tls: {}`'),
    (with_origin("'http://app/x'"), "without a scheme or a path"),
    ("guards: [{name: g, forward_auth: {pool: '127.0.0.1:8001'}}]\n" + with_route("proxy: 8000"), "define a pool in `pools`"),
    (with_route("proxy: {origin: a:1, health_check: {}}"), "it belongs in `pools[]`"),
    (with_route("proxy_pass: 'http://a'"), "use a route's `proxy`"),
    (with_route("fastcgi: a:9000"), "FastCGI is not supported"),
    (with_route("proxy: [[a]]"), "found a list"),
    (with_route("proxy: [a:1, {}]"), "found a section"),
    ("interpolate: true\n" + with_route("respond: {body: '${node.name}'}"), "set `node.name`"),
])
def test_a_mistake_gets_one_error(tmp_path, text, error):
    report = check(tmp_path, text, 78)
    assert error in report and report.endswith(": 1 error\n") and "SECRET" not in report


@pytest.mark.parametrize("text, program", [
    ("server {\n  listen 8080;\n  location / { proxy_pass http://127.0.0.1:8000; }\n}\n", "nginx"),
    ("# site\nevents {}\nhttp {\n\t# note: x\n\tlog_format a 'b: c';\n}\n", "nginx"), ("listen 80;", "nginx"),
    ("global\r\n  daemon\r\n", "haproxy"), ("listen web\n\tbind :80 # public\n\tmode http\n", "haproxy"),
    ("listen: [\nserver: {\n", None), ("hello", None)])
def test_a_file_of_another_proxy_points_to_the_importer(tmp_path, text, program):
    report = check(tmp_path, text, 78)
    assert f"`meridianctl import {program} FILE" in report if program else "import" not in report


def test_session_tickets_on_a_listener(tmp_path):
    assert "the top-level `tls`" in check(tmp_path, "listeners: [{address: 443, tls: {session_tickets: false}}]\n" + SERVICE, 78)


def test_a_thousand_implicit_pools(tmp_path):
    routes = "".join(f"  - {{path: /{n}/, proxy: 'app:{n}'}}\n" for n in range(1, 1001))
    assert check(tmp_path, f"{LISTENER}services:\n- routes:\n{routes}", 0).endswith("the configuration is valid\n")


def test_a_cluster_member_needs_its_names(tmp_path):
    report = check(tmp_path, "cluster: {listen: '127.0.0.1:7946', keyring: k, identity: i}\n" + LISTENER + SERVICE, 78)
    assert "needs `node: {name" in report and "each listener needs one" in report and "each service needs one" in report


def test_a_bundle_cannot_name_a_socket_outside_its_directories(tmp_path):
    revision = tmp_path / "state/rollout/current"
    revision.mkdir(parents=True)
    (revision / "edge.yaml").write_text(
        f"listeners: [{{name: a, address: 8080}}]\nservices: [{{name: a, routes: [{{proxy: 'unix:{tmp_path}/app.sock'}}]}}]")
    local = ("node: {name: a, region: b}\ncluster: {listen: '127.0.0.1:7946', keyring: k, identity: i}\n"
             "state_directory: state\nrollout: {}\n")
    assert "rollout.directories" in check(tmp_path, local, 78)


def test_a_service_with_only_pools_takes_no_requests(tmp_path):
    port = free_port()
    edge = Program("edge", "meridian-edge", {
        "workers": 1, "listeners": [f"127.0.0.1:{port}"], "pools": [{"name": "db", "origins": ["127.0.0.1:1"]}],
        "services": [{"name": "db", "pools": ["db"]}]}, tmp_path).start()
    assert curl(f"http://127.0.0.1:{port}/").status == 421
    assert edge.stop() == 0


def test_implicit_pools_can_be_operated_and_survive_a_reload(tmp_path):
    a, b, port, admin = Origin("a"), Origin("b"), free_port(), f"127.0.0.1:{free_port()}"
    routes = [{"proxy": [a.address, b.address]}, {"path": "/b/", "proxy": f"http://{b.address}"},
              {"path": "/node", "respond": {"body": "$node $region $service"}}]
    edge = Program("edge", "meridian-edge", {
        "workers": 1, "timeouts": {"drain_notice": "0s"}, "admin": {"listen": admin, "socket": "admin.sock"},
        "state_directory": ".", "listeners": [f"127.0.0.1:{port}"], "services": [{"routes": routes}]}, tmp_path).start()
    url, both = f"http://127.0.0.1:{port}", ",".join(sorted([a.address, b.address]))

    def ctl(*words: object) -> str:
        return run_tool("meridianctl", "--admin", f"unix:{edge.folder}/admin.sock", *words)

    def only_b_answers(path: str) -> bool:
        return all(curl(url + path).status == 200 for _ in range(4)) and not a.requests(path)

    try:
        assert curl(f"{url}/node").body == f"{socket.gethostname().lower()} local default"
        assert only_b_answers("/b/") and not only_b_answers("/")
        assert f'pool="{both}"' in admin_get(admin, "/metrics") and both in ctl("pool", "list")
        shown = json.loads(ctl("--json", "config", "show"))["config"]
        assert shown["listeners"] == [{"address": f"127.0.0.1:{port}"}] and "pools" not in shown
        assert shown["services"][0]["routes"][1] == {"path": {"prefix": "/b/"}, "proxy": {"origins": [f"http://{b.address}"]}}

        ctl("drain", "origin", both, a.address)
        routes[0]["proxy"].reverse()
        routes.insert(0, {"path": "/new", "respond": {"body": "reloaded"}})
        edge.write_config()
        edge.signal(signal.SIGHUP)
        until(lambda: curl(f"{url}/new").body == "reloaded", "the reload")
        assert only_b_answers("/reloaded") and not edge.says("restart-needed")
    finally:
        assert edge.stop() == 0
        a.stop()
        b.stop()


def test_config_show_writes_out_a_pool_reference(tmp_path):
    edge = Program("edge", "meridian-edge", {}, tmp_path)
    edge.path.write_text(json.dumps({
        "listeners": [f"127.0.0.1:{free_port()}"], "admin": {"socket": "admin.sock"},
        "pools": [{"name": "app", "origins": ["127.0.0.1:1"]}],
        "services": [{"routes": [{"path": "/a/", "proxy": "app"}, {"proxy": 8000}]}]}))
    try:
        edge.start()
        shown = json.loads(run_tool("meridianctl", "--admin", f"unix:{edge.folder}/admin.sock", "--json", "config", "show"))
    finally:
        edge.shut_down()
    assert [route["proxy"] for route in shown["config"]["services"][0]["routes"]] == [{"pool": "app"}, {"origins": ["8000"]}]
