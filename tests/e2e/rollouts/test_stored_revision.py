# SPDX-License-Identifier: Apache-2.0
"""A stored revision loads with a value that a new one may not have, and the rule fails closed. A revision that no edge
has checked stands in for one of an earlier release. The tests share one cluster, and run in order."""
import pytest

from clients import curl
from program import BIN, ROOT, run_tool
from test_secret_distribution import CONFIG, Site, address
from wait import until

EDGE = """workers: 1
timeouts: {drain_notice: 0s}
listeners: [{name: http, address: "${node.address}:8080"}]
guards: [{name: office, access: [{name: staff, action: allow, clients: [%s]}, {name: others, action: deny}]}]
services: [{name: shop, hosts: [shop.test], routes: [{path: /admin/, guards: [office], respond: {body: private}},
                                                     {respond: {body: %s}}]}]
"""
INVALID = "runs with an invalid entry: edge.yaml:4:"


def served(edge: str = "eu-1") -> tuple[str, int]:
    public, private = (curl(f"http://{address(edge)}:8080{path}", "-H", "Host: shop.test") for path in ("/", "/admin/"))
    return public.body, private.status


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("stored"))
    site.write("edge.yaml", EDGE % ("", "one"))
    site.add("gtm-1")
    site.apply()
    site.add("eu-1")
    site.settle()
    return site


def test_it_loads_at_a_join_and_status_names_the_entry(site):
    assert served() == ("one", 403)
    until(lambda: INVALID in site.ctl("status"), "status names the entry", 60, 0.3)


def test_it_loads_at_a_reload_and_a_binary_upgrade(site):
    edge = site.members["eu-1"]
    run_tool(edge.program, "--reload", edge.path)
    assert run_tool(ROOT / "deploy/debian/check-upgrade", BIN / edge.program, edge.pid) == ""
    old = edge.process
    edge.start()
    assert old.wait(60) == 0
    assert served() == ("one", 403)
    site.settle()


def test_a_new_revision_must_correct_it(site):
    for words in (["plan"], ["apply", "--force"]):
        said = site.ctl("rollout", *words, site.directory, status=CONFIG)
        assert "edge.yaml:4:" in said and "empty" in said
    site.write("edge.yaml", EDGE % ("127.0.0.0/8", "two"))
    site.apply()
    assert served() == ("two", 200)
    until(lambda: INVALID not in site.ctl("status"), "the report clears", 60, 0.3)


def test_it_loads_at_an_undo_and_on_a_member_that_catches_up(site):
    site.add("eu-2")
    site.members["eu-2"].shut_down()
    site.settle()
    site.ctl("rollout", "undo", "--wait")
    assert served() == ("one", 403)
    site.members["eu-2"].start()
    until(lambda: served("eu-2") == ("one", 403), "eu-2 has caught up", 60, 0.2)
