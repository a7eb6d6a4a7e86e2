# SPDX-License-Identifier: Apache-2.0
"""Which route a request takes, by each condition and in the documented order; what its expressions capture; the
warnings of --check. Over each version of HTTP."""
import subprocess

import pytest
import yaml

from clients import curl
from cluster import WWW
from one_edge import OneEdge
from program import BIN

WAYS = {"http1": ("--http1.1",), "http2": ("--http2-prior-knowledge",), "http3": ()}


def says(word, path, **keys):
    """A route that answers with a word."""
    return {"path": path, "respond": {"body": word}, **keys}


ROUTES = [
    {"path": {"prefix": "/"}, "proxy": {"pool": "app"}},
    says("files", {"prefix": "/a/files/"}),
    says("php", {"regex": r"\.php$"}),
    says("user", {"regex": "^/u/(?<user>[a-z]+)/([0-9]+)$"}),
    says("picture", {"prefix": "/a/", "regex": r"(?i)\.(png|gif)$"}),
    says("first", {"prefix": "/first/", "before_regex": True}),
    says("exact", {"exact": "/a/b.php"}),
    says("slow", {"regex": "^/slow/(a+)+$"}),
    says("head", {"prefix": "/m"}, match={"methods": ["HEAD", "PUT"]}),
    says("v2", {"prefix": "/m"}, match={"query": [{"name": "v", "value": "2"}]}),
    says("beta", {"prefix": "/m"}, match={"cookies": [{"name": "beta"}]}),
    says("bot", {"prefix": "/m"}, match={"headers": [{"name": "User-Agent", "regex": "(?i)bot"}]}),
    says("bot 2", {"prefix": "/m"}, match={"headers": [{"name": "User-Agent", "regex": "(?i)bot"}],
                                           "query": [{"name": "v", "value": "2"}]}),
    says("local", {"prefix": "/c"}, match={"clients": ["127.0.0.0/8"]}),
    says("mapped", {"prefix": "/c"}, match={"clients": ["192.0.2.0/24", "2001:db8::/32"]}),
    says("other", {"prefix": "/c"}),
    says("no key", {"prefix": "/k"}, match={"headers": [{"name": "X-Key", "not": True}]}),
    says("key", {"prefix": "/k"}),
]


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    edge = OneEdge(tmp_path_factory.mktemp("routing"), routes=ROUTES,
                   forwarded={"trusted": ["127.0.0.0/8"]},
                   access_log={"template": "$target user=$capture_user id=$capture_2 v=$query_v c=$cookie_c"})
    edge.enable_http3()
    yield edge.start()
    edge.stop()


@pytest.fixture(params=WAYS)
def get(request, edge):
    url = f"http://{edge.bridge.at}" if request.param == "http3" else edge.url

    def ask(path, *options):
        return curl(url + path, "-H", f"Host: {WWW}", *WAYS[request.param], *options).body
    return ask


@pytest.mark.parametrize("path, word", [
    ("/a/b.php", "exact"), ("/a/b.php?x", "exact"), ("/a/c.php", "php"), ("/c.php", "php"),
    ("/first/c.php", "first"), ("/a/x.PNG", "picture"), ("/a/files/x.gif", "picture"), ("/a/files/x", "files"),
    ("/u/ann/17", "user"), ("/slow/aaa", "slow"),
])
def test_paths_have_their_order(get, path, word):
    assert get(path) == word


def test_what_no_expression_fits_goes_to_the_longest_prefix(get):
    assert get("/u/ann/x") == "origin=eu-west-origin-1 path=/u/ann/x\n"
    assert get("/b/x.png") == "origin=eu-west-origin-1 path=/b/x.png\n"


def test_conditions_choose_among_routes_of_one_path(get):
    assert get("/m").startswith("origin=")
    assert get("/m", "-X", "PUT") == "head"
    assert get("/m?v=1&v=2") == "v2"
    assert get("/m?v=%32") == "v2"
    assert get("/m?v=%2532").startswith("origin=")
    assert get("/m", "-H", "Cookie: a=1; beta") == "beta"
    assert get("/m", "-A", "a Robot") == "bot"
    assert get("/m?v=2", "-A", "a Robot") == "bot 2"
    assert get("/k") == "no key"
    assert get("/k", "-H", "x-key;") == "key"


def test_clients_choose_behind_a_trusted_proxy_too(get):
    assert get("/c") == "local"
    assert get("/c", "-H", "X-Forwarded-For: 192.0.2.9") == "mapped"
    assert get("/c", "-H", "X-Forwarded-For: 2001:db8::9") == "mapped"
    assert get("/c", "-H", "X-Forwarded-For: 203.0.113.9") == "other"


def test_an_expression_that_takes_too_long_refuses_the_request_and_is_counted(edge, get):
    before = edge.metric("meridian_edge_regex_limits_total")
    path = "/slow/" + 60 * "a" + "!"
    assert get(path).startswith("400 Bad Request")
    assert edge.metric("meridian_edge_regex_limits_total") == before + 1


def test_captures_parameters_and_cookies_are_variables(edge, get):
    get("/u/zoe/23?v=a%20b", "-H", "Cookie: c=d")
    assert edge.log_line("/u/zoe/23") == "/u/zoe/23?v=a%20b user=zoe id=23 v=a%20b c=d"


def check(edge, tmp_path, routes):
    config = dict(edge.program.config)
    config["services"] = [{"name": "web", "hosts": [WWW], "routes": routes}]
    path = tmp_path / "edge.yaml"
    path.write_text(yaml.safe_dump(config, sort_keys=False))
    done = subprocess.run([BIN / "meridian-edge", "--check", path], capture_output=True, text=True, timeout=30)
    return done, path


def line_of(path, word):
    return 1 + next(n for n, line in enumerate(path.read_text().splitlines()) if word in line)


def test_check_warns_of_routes_that_can_never_match(edge, tmp_path):
    done, path = check(edge, tmp_path, [
        says("all", {"regex": "^/(.*)$"}), says("late", {"prefix": "/late"}),
        {"path": {"exact": "/kept"}, "proxy": {"pool": "app"}}])
    late, regex = line_of(path, "/late"), line_of(path, "(.*)")
    assert done.returncode == 0
    assert done.stderr == (f"{path}:{late}:15: warning: this route can never match: "
                           f"the route on line {regex} takes precedence for all of its requests\n")


def test_check_says_what_is_wrong_with_an_expression(edge, tmp_path):
    done, path = check(edge, tmp_path, [says("x", {"regex": "^/(a"})])
    assert done.returncode == 78
    assert f":{line_of(path, '^/(a')}:" in done.stderr and "parenthesis" in done.stderr
