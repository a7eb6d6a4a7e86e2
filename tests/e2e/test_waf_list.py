# SPDX-License-Identifier: Apache-2.0
"""What the WAF does with the attacks and the innocent requests of tests/e2e/waf/, as it comes: the core rules at their
default settings. docs/guides/proxy/waf.md gives the sums."""
import http.client
import os
import re
import subprocess

import pytest

from cluster import WWW
from need import need_waf
from one_edge import OneEdge
from program import BIN
from waf_list import passes, read, status


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    edge = OneEdge(tmp_path_factory.mktemp("waf_list"))
    (edge.program.folder / "level.conf").write_text(
        'SecRule REQUEST_HEADERS:X-Level "@rx ." "id:1,phase:1,pass,nolog,setvar:tx.paranoia_level=%{MATCHED_VAR}"')
    edge.program.config["guards"] = [{"name": "site", "waf": {"settings": ["level.conf"]}}]
    edge.program.config["services"][0]["guards"] = ["site"]
    edge.program.write_config()
    need_waf(edge)
    return edge


@pytest.fixture(scope="module")
def connection(edge):
    edge.start()
    host, port = edge.at.rsplit(":", 1)
    yield http.client.HTTPConnection(host, int(port), timeout=60)
    edge.stop()


@pytest.mark.parametrize("name", ["before", "after"])
def test_each_is_refused_or_passes_as_the_list_says(connection, name):
    requests = read(name)
    assert len([request for request in requests if request["kind"] == "attacks"]) == 32 == len(requests) / 2
    assert not [request["is"] for request in requests if (status(connection, WWW, request) == 200) != passes(request)]


@pytest.mark.parametrize("level, target", [(1, "/?q=../../etc/passwd"), (2, "/?q=0x414243"), (3, "/?q=a~~~~~~~b"), (4, "/?q=a!b")])
def test_a_rule_can_set_the_paranoia_level_of_a_request(connection, level, target):
    assert [status(connection, WWW, {"ask": f"GET {target}", "headers": {"X-Level": str(n)}}) for n in (level - 1, level)] == [200, 403]


def test_libmodsecurity_uses_the_allocator_of_the_edge(edge):
    bindings = subprocess.run([BIN / "meridian-edge", "--check", edge.program.path], env=os.environ | {"LD_DEBUG": "bindings"},
                              capture_output=True, text=True, timeout=60, check=True).stderr
    if re.search(r"`__[at]san_init'", bindings):
        pytest.skip("a sanitizer has its own operator new")
    assert set(re.findall(r"libmodsecurity\S* \[0\] to \S*/(\S+) .*`(_Znwm|_ZdlPv)'", bindings)) == {
        ("meridian-edge", "_Znwm"), ("meridian-edge", "_ZdlPv")}
