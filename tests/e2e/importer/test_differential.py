# SPDX-License-Identifier: Apache-2.0
"""The differential test itself: it notices each kind of difference, and its exceptions are documented."""
import pytest

from differential import assert_same, compare, differences, reference
from exchange import Exchange
from program import ROOT
from scenario import HERE, YARDSTICK, Case, Down, Request, Up
from tolerated import RULES, is_tolerated

PROXY = b"PROXY TCP4 192.168.1.1 192.168.1.2 1234 443\r\n"
SITE = Case(HERE / "nginx/harness.conf", [
    Request("https://a.example.com/a/b", 200, method="POST", body=b"text"),
    Request("https://a.example.com/text", 200, http2=True),
    Request("wss://a.example.com/socket", 101),
    Request("https://a.example.com/pool", 200, times=4, balanced=True),
    Request("https://a.example.com/moved", 301),
    Down("/run/app.sock"),
    Request("https://a.example.com/a/b", 502),
    Up("/run/app.sock"),
    Request("https://a.example.com/a/b", 200),
], certificates={"other.pem": ["a.example.com"]}, pools=[("one.internal:80", "two.internal:80")])
TCP = Case(YARDSTICK / "haproxy_tcp.cfg", [
    Request("tcp://db:5432", body=b"select 1"),
    Request("https://mail.example.com/", 200, preamble=PROXY),
    Request("https://www.example.com/", 200, preamble=PROXY),
])


def changed(old, new):
    def proxy(placement):
        file = placement.root / placement.case.file.name
        before, after = placement.place(old), placement.place(new)
        assert before in file.read_text()
        file.write_text(file.read_text().replace(before, after))
        return reference(placement)
    return proxy


@pytest.mark.parametrize("case", [SITE, TCP], ids=lambda case: case.name)
def test_a_proxy_equals_itself(case):
    assert {difference.name for difference in differences(case, reference)} <= {"date"}


@pytest.mark.parametrize("case, old, new, part", [
    (SITE, "return 200", "return 201", "status"),
    (SITE, "some text", "other text", "body"),
    (SITE, "DENY", "SAMEORIGIN", "header"),
    (SITE, "301 /new", "301 /newer", "header"),
    (SITE, " http2", "", "protocol"),
    (SITE, "site.pem;\n\tssl_certificate_key site.key", "other.pem;\n\tssl_certificate_key other.pem", "certificate"),
    (SITE, "weight=3", "weight=1", "origins"),
    (SITE, "https://pool", "http://pool", "origin transport"),
    (SITE, ":/x/;", ":/y/;", "origin target"),
    (SITE, ":/x/;", ":/x/; proxy_method PUT;", "origin method"),
    (SITE, ":/x/;", ":/x/; proxy_set_body next;", "origin body"),
    (SITE, ":/x/;", ":/x/; proxy_set_header X-New 1;", "origin header"),
    (SITE, "Connection upgrade", "Connection close", "status"),
    (TCP, "send-proxy-v2", "send-proxy", "origin transport"),
    (TCP, "-i mail.example.com", "-i smtp.example.com", "origins"),
])
def test_a_change_is_noticed(case, old, new, part):
    found = differences(case, changed(old, new))
    assert part in {difference.part for difference in found if not is_tolerated(difference)}


@pytest.mark.parametrize("age, is_allowed", [(["0"], True), (["2"], True), (["3"], False), (None, False)])
def test_ages_may_differ_by_one_second(age, is_allowed):
    theirs, ours = (Exchange(SITE.steps[0], "a.example.com", status=200, headers={"age": value} if value else {})
                    for value in (["1"], age))
    assert [is_tolerated(difference) for difference in compare(SITE, theirs, ours)] == [is_allowed]


def test_a_difference_fails_the_test():
    with pytest.raises(AssertionError, match="/text .*status : nginx 200, edge 201"):
        assert_same(SITE, changed("return 200", "return 201"))


def test_each_tolerated_difference_is_documented():
    page = (ROOT / "docs/reference/import.md").read_text()
    section = page.partition("\n## Remaining differences\n")[2].split("\n## ")[0]
    rows = {line.split("|")[1].strip().replace("`", "") for line in section.splitlines() if line.startswith("|")}
    assert [name for name in RULES if name not in rows] == []
