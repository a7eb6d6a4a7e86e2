# SPDX-License-Identifier: Apache-2.0
"""A rule that cannot be evaluated refuses the request, or the configuration."""
import json
from urllib.parse import quote

import pytest

from bound_site import fetch, service
from clients import curl
from cluster import WWW
from managed_cluster import ManagedCluster
from need import need_waf
from one_edge import OneEdge
from program import run_tool
from wait import until

RULES = r"""
SecRuleEngine DetectionOnly
SecRule ARGS:long "@rx <(?:\w|-)*>" "id:1,phase:2,deny,status:451"
SecRule ARGS:nested "@rx ^(?:a+)+[bc]|evil" "id:2,phase:2,deny,status:451"
SecRule ARGS:text "@rx x%{ARGS.pattern}" "id:3,phase:2,deny,status:451"
"""
SENTENCE = "Thanks for the quick delivery, the shoes fit well and my daughter likes the colour. "


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    own = {"core_rules": False, "rules": ["own.conf"], "audit_log": "audit.log"}
    wafs = {"own": own, "detect": own | {"mode": "detect"}, "crs": {}}
    edge = OneEdge(tmp_path_factory.mktemp("fail_closed"))
    (edge.program.folder / "own.conf").write_text(RULES)
    config = edge.program.config
    config["guards"] = [{"name": name, "waf": waf} for name, waf in wafs.items()]
    config["services"][0]["routes"] += [{"path": {"prefix": f"/{name}"}, "guards": [name], "proxy": "app"} for name in wafs]
    edge.program.write_config()
    need_waf(edge)
    yield edge.start()
    edge.stop()


def post(edge, path: str, **fields: str) -> int:
    (body := edge.program.folder / "body").write_text("&".join(f"{name}={quote(value)}" for name, value in fields.items()))
    return curl(edge.url + path, "-H", f"Host: {WWW}", "--max-time", "38", "--data-binary", f"@{body}").status


def test_a_long_match_is_completed(edge):
    assert post(edge, "/own", long="<" + "a-" * 20_000) == 200
    assert post(edge, "/own", long="<" + "a-" * 20_000 + " " * 100 + "<b>") == 451


def test_padding_does_not_hide_an_attack_from_the_crs(edge):
    assert post(edge, "/crs", q="<a " + "title=a " * 2000 + "onpointerenter=go>") == 403


@pytest.mark.parametrize("text", [SENTENCE * 700, "12345, " * 8000, "QUJD" * 20_000, "a line\n" * 8000],
                         ids=["prose", "numbers", "base64", "lines"])
def test_a_long_harmless_text_passes_the_crs(edge, text):
    assert post(edge, "/crs", comment=text) == 200


def test_a_match_at_its_limit_refuses_the_request(edge):
    assert post(edge, "/own", nested="aaa evil") == 451
    assert post(edge, "/own/limit", nested="a" * 60 + " evil") == 403
    assert post(edge, "/detect/limit", nested="a" * 60 + " evil") == 200
    assert post(edge, "/own", nested="aaa") == 200
    lines = (edge.program.folder / "audit.log").read_text().splitlines()
    assert [(record["outcome"], record["matches"][-1]["message"]) for record in map(json.loads, lines)
            if record["path"].endswith("/limit")] == [
        (outcome, "a regular expression exceeded its limit") for outcome in ("refused", "spared")]


def test_a_pattern_that_a_macro_makes_invalid_refuses_the_request(edge):
    assert [post(edge, "/own", text="xy", pattern=pattern) for pattern in ("y", "z", "(")] == [451, 200, 403]


@pytest.mark.parametrize("rule", ['SecRule ARGS "@rx (evil" "id:4,deny"', 'SecRule ARGS "!(evil" "id:4,deny"',
                                  'SecRule ARGS:/evil[/ "@rx a" "id:4,deny"', "Include other.conf"])
def test_an_invalid_pattern_is_an_error(edge, rule):
    (edge.program.folder / "other.conf").write_text('SecRule ARGS "@rx (evil" "id:4,deny"\n')
    (edge.program.folder / "own.conf").write_text(f"{RULES}{rule}\n")
    text = run_tool("meridian-edge", "--check", edge.program.path, status=78)
    (edge.program.folder / "own.conf").write_text(RULES)
    assert "own.conf: invalid regular expression" in text and "evil" in text


@pytest.mark.usefixtures("edge")  # skips without a WAF
def test_a_stored_revision_with_an_invalid_pattern_loads_and_refuses(tmp_path):
    cluster = ManagedCluster(tmp_path)
    cluster.add_region("eu-west", 1)
    cluster.add_gtm("gtm-1")
    member, file = cluster.edges["eu-west-1"], cluster.files["edge.yaml"]
    at = file["listeners"][0]["address"].replace("${node.address}", member.config["node"]["addresses"][0])
    try:
        cluster.deploy()
        cluster.files["own.conf"] = 'SecRule ARGS "@rx (evil" "id:1,phase:2,deny"\n'
        file["guards"] = [{"name": "waf", "waf": {"core_rules": False, "rules": ["own.conf"]}}]
        file["services"] += [service("guarded", ["guarded.test"], guards=["waf"]), service("open", ["open.test"])]
        cluster.set_version("2")
        assert "invalid regular expression" in cluster.apply(status=78)
        member.shut_down()
        cluster.await_members(["gtm-1"])
        cluster.apply("--stage-wait", "0s", "--force")  # no edge checks it
        member.start()
        until(lambda: cluster.versions() == {"2"}, "the edge loads the stored revision")
        assert [fetch(at, "/", host=host).status for host in ("guarded.test", "open.test")] == [403, 200]
        assert "own.conf" in str(cluster.status(member.name)["invalid_entries"])
    finally:
        cluster.stop()
