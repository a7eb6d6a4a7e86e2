# SPDX-License-Identifier: Apache-2.0
"""Guards: who may come. Each kind of rule in both directions; what they are together."""
import pytest

from clients import curl
from cluster import WWW
from libcrypt import crypt
from need import has_waf
from one_edge import OneEdge
from origin import plain
from program import run_tool

ROUTES = [
    {"path": {"prefix": "/"}, "proxy": {"pool": "app"}},
    {"path": {"prefix": "/staff/"}, "proxy": {"pool": "app"}, "guards": ["staff"]},
    {"path": {"prefix": "/trial/"}, "proxy": {"pool": "app"}, "guards": ["trial"]},
]
GUARDS = [
    {"name": "everybody", "access": [{"name": "banned", "clients": ["198.51.100.0/24"]}]},
    {"name": "staff", "access": [{"name": "office", "action": "allow", "clients": ["192.0.2.0/24"]},
                                 {"name": "rest", "action": "deny"}]},
    {"name": "trial", "access": [{"name": "all", "dry_run": True}]},
]
# One rule of each kind, that the second request does not pass at the latest; and how it is refused.
KINDS = {
    "access": ([{"name": "rule"}], "403 guard-denied"),
    "limits": ([{"name": "rule", "key": "all", "rate": "1/m"}], "429 guard-rate"),
    "basic": ({"name": "rule", "users": "secrets"}, "401 guard-unknown"),
    "jwt": ({"name": "rule", "keys": "secrets", "algorithm": "HS256"}, "401 guard-unknown"),
    "signed_url": ({"name": "rule", "keys": "secrets"}, "403 guard-unsigned"),
    "forward_auth": ({"name": "rule", "pool": "app", "path": "/never"}, "403 guard-asked"),
    "waf": ({"name": "rule", "core_rules": False, "rules": ["all.conf"]}, "403 guard-waf"),
}
ROUTES += [{"path": {"prefix": f"/{kind}/"}, "proxy": {"pool": "app"}, "guards": [kind]} for kind in KINDS]
GUARDS += [{"name": kind, kind: rule} for kind, (rule, _) in KINDS.items()]


@pytest.fixture(scope="module")
def edge(transport, tmp_path_factory):
    edge = OneEdge(tmp_path_factory.mktemp("guard"), ROUTES, forwarded={"trusted": ["127.0.0.1/32"]},
                   access_log={"template": "$client_address $path $status $reason $guard"})
    config = edge.program.config
    config["guards"] = GUARDS
    config["services"][0]["guards"] = ["everybody"]
    (edge.program.folder / "secrets").write_text(f"alice:{crypt('secret', '$6$rounds=1000$salt')}\n")
    (edge.program.folder / "all.conf").write_text('SecAction "id:1,phase:1,log,deny,status:403"\n')
    edge.origin.answers["/never"] = plain("", "403 Forbidden")
    edge.program.write_config()
    edge.has_waf = has_waf(edge)
    if not edge.has_waf:
        GUARDS[-1]["waf"]["mode"] = "off"
        edge.program.write_config()
    edge.over(transport).start()
    yield edge
    edge.stop()


def status(edge, path, client):
    return curl(f"{edge.url}{path}", "-H", f"Host: {WWW}", "-H", f"X-Forwarded-For: {client}").status


def test_a_route_asks_its_service_s_guards_too(edge):
    assert status(edge, "/", "192.0.2.1") == 200
    assert status(edge, "/", "198.51.100.7") == 403
    assert status(edge, "/staff/a", "192.0.2.1") == 200
    assert status(edge, "/staff/b", "203.0.113.1") == 403
    assert "/staff/b 403 guard-denied staff/rest" in edge.log_line("/staff/b")
    assert edge.metric('meridian_edge_guard_refused_total{guard="staff",rule="rest"}') == 1


@pytest.mark.parametrize("path, status", [
    *[(path, 403) for path in ("/%73taff/a", "//staff/a", "/x/../staff/a", "/x/%2e%2e/staff/a", "/x%2f..%2fstaff/a")],
    *[(path, 400) for path in ("/staff;x/a", "/x\\..\\staff/a", "/staff/../a", "/trial/../staff/a")]])
def test_another_spelling_does_not_lead_past_a_guard(edge, path, status):
    assert curl(f"{edge.url}{path}", "-H", f"Host: {WWW}", "--path-as-is").status == status
    assert not edge.origin.requests(path)
    assert edge.log_line(" 400 guard-evaded -" if status == 400 else " 403 guard-denied ")


def test_what_is_coded_passes_where_it_leads_past_nothing(edge):
    for path in "/caf%C3%A9", "/a%2Fb", "/a//b", "/a;v=1":
        assert status(edge, path, "192.0.2.1") == 200, path
    assert status(edge, "/staff/a%2Fb", "192.0.2.1") == 200 and status(edge, "/staff//b", "198.18.0.1") == 403


def test_a_dry_run_refuses_nobody(edge):
    assert status(edge, "/trial/a", "192.0.2.1") == 200
    assert "/trial/a 200 done trial/all" in edge.log_line("/trial/a")


@pytest.mark.parametrize("kind", KINDS)
def test_who_refuses_is_named_whatever_its_kind(edge, kind):
    if kind == "waf" and not edge.has_waf:
        pytest.skip("there is no libmodsecurity")
    refused = f'meridian_edge_guard_refused_total{{guard="{kind}",rule="rule"}}'
    status(edge, f"/{kind}/first", "192.0.2.1")
    before = edge.metric(refused)
    assert status(edge, f"/{kind}/a", "192.0.2.1") == int(KINDS[kind][1][:3])
    assert f"/{kind}/a {KINDS[kind][1]} {kind}/rule" in edge.log_line(f"/{kind}/a")
    assert edge.metric(refused) == before + 1


def test_an_unknown_guard_is_an_error(edge):
    edge.program.config["services"][0]["guards"].append("nobody")
    edge.program.write_config()
    assert 'there is no guard "nobody"' in run_tool("meridian-edge", "--check", edge.program.path, status=78)


def test_what_guards_nothing_is_told_of(tmp_path):
    edge = OneEdge(tmp_path)
    edge.program.config["guards"] = [
        {"name": "forgotten", "access": [{"name": "all"}]},
        {"name": "open", "access": [{"name": "bots", "clients": ["198.51.100.0/24"]},
                                    {"name": "office", "action": "allow", "clients": ["192.0.2.0/24"]}]},
    ]
    edge.program.config["services"][0]["guards"] = ["open"]
    edge.program.write_config()
    _valid, forgotten, harmless = run_tool("meridian-edge", "--check", edge.program.path).splitlines()
    assert "warning: this guard has no effect" in forgotten
    assert "warning: this `allow` rule has no effect" in harmless
