# SPDX-License-Identifier: Apache-2.0
"""Which service a request reaches: by the patterns in `hosts`, and by the listener that it arrived on."""
import pytest

from bound_site import Site, check, fetch, proxies, says, service
from cluster import WWW
from h2_wire import H2
from http3_bridge import connect
from origin import plain
from pki import Pki
from ports import free_port
from rescue_site import EU, US, Rescuing, marker, papers
from wait import until

BOTH = ("public", "internal")
LISTENERS = [{"name": "public", "address": "127.0.0.1:8080"}, {"name": "internal", "address": "127.0.0.1:8081"}]


def cached(name: str) -> dict:
    return proxies("/cached", cache={"store": "main"}, request_headers={"set": {"X-Service": name}})


def echo_service(seen, peer) -> None:
    peer.sock.sendall(plain(seen.header("X-Service"), Cache_Control="max-age=600"))


@pytest.fixture(scope="module")
def site(transport, tmp_path_factory):
    with Site(tmp_path_factory.mktemp("hosts"), [
        service("first regex", [r"~^API\d+\.", "~^(a+)+$"]),
        service("second regex", [r"~\.test$"]),
        service("short ending", ["www.*"]),
        service("long ending", ["www.shop.*"]),
        service("subdomains", ["*.shop.test"]),
        service("exact", ["www.one.test"]),
        service("inside", [WWW], cached("inside"), says("inside"), listeners=["internal"]),
        service("outside", [WWW], cached("outside"), says("outside"), listeners=["public"]),
        service("admin", ["admin.corp", "*.admin.corp", "admin.*", "~^adm[0-9]$"], cached("admin"), says("admin"),
                listeners=["internal"]),
        service("default", ["*"], cached("default"), says("default"), listeners=["public"]),
    ], BOTH, transport=transport, stores=[{"name": "main", "memory": "16MiB"}]) as site:
        yield site


@pytest.mark.parametrize("host, name", [
    ("www.one.test", "exact"), ("www.shop.test", "subdomains"), ("www.shop.co.uk", "long ending"),
    ("WWW.Shop.org.:8080", "long ending"), ("www.shop", "short ending"), ("www.two.test", "short ending"),
    ("api7.test", "first regex"), ("api.test", "second regex"), ("www", "default"), ("a" * 60 + "b", 421)])
def test_patterns_have_the_order_of_nginx(site, host, name):
    assert site.get(host=host) == name


def test_each_listener_has_its_own_service_for_a_host(site):
    assert [site.get(on=on) for on in BOTH] == ["outside", "inside"]
    assert site.get(on="internal", host="other") == 421
    assert site.get(on="internal", host="www.one.test") == "exact"


@pytest.mark.parametrize("host", ["admin.corp", "x.admin.corp", "admin.example", "adm1"])
def test_a_bound_service_does_not_exist_on_other_listeners(site, host):
    assert site.get(on="internal", host=host) == "admin"
    assert site.get(host=host) == "default"
    assert site.get(host=host + ":" + site.at["internal"].split(":")[1]) == "default"
    if not site.bridges:  # only HTTP/1.1 has the absolute form
        assert site.get(f"http://{host}/", host=host) == "default"


def test_each_request_of_a_multiplexed_connection_is_checked(site):
    with connect(site.bridges[0].target, "") if site.bridges else H2(site.at["public"]) as h2:
        assert h2.get().body == b"outside"
        other = h2.ask_raw((":method", "GET"), (":scheme", site.scheme), (":authority", "admin.corp"), (":path", "/"))
        assert h2.result(other).body == b"default"


@pytest.mark.parametrize("host, names", [(WWW, ["inside", "outside"]), ("admin.corp", ["admin", "default"])])
@pytest.mark.parametrize("ending", ["", "*"])
def test_services_share_a_store_and_purges_but_no_response(site, host, names, ending):
    path = f"/cached/{len(ending)}/{host}"
    site.origin.answers[path] = echo_service
    for n_fetches in (2, 4):
        for _ in range(2):
            assert [site.get(path, on, host=host) for on in ("internal", "public")] == names
        assert len(site.origin.requests(path)) == n_fetches
        site.purge(f"{site.scheme}://{host}{path}{ending}")


def test_open_connections_follow_a_reload(tmp_path):
    with Site(tmp_path, [service("admin", [WWW])], BOTH) as site, \
            H2(site.at["public"]) as public, H2(site.at["internal"]) as internal:
        def statuses() -> list[int]:
            return [public.get().status, internal.get().status]

        assert statuses() == [200, 200]
        site.config["services"][0]["listeners"] = ["internal"]
        site.config["listeners"].reverse()
        site.reload()
        until(lambda: statuses() == [421, 200], "the service is bound")
        site.config["listeners"][0]["name"], site.config["listeners"][1]["name"] = BOTH
        site.reload()
        until(lambda: statuses() == [200, 421], "the names are exchanged")


def test_a_removed_listener_does_not_keep_its_name(tmp_path):
    services = [service("old", [WWW], listeners=["public"])]
    with Site(tmp_path, services) as site, H2(site.at["public"]) as h2:
        assert h2.get().body == b"old"
        site.config["listeners"][0]["address"] = f"127.0.0.1:{free_port()}"
        services[0] = service("new", [WWW], listeners=["public"])
        site.reload()
        bodies = []
        while not h2.goaway:
            stream = h2.ask()
            h2.until(lambda: h2.goaway or h2.streams[stream].over)
            bodies.append(h2.streams[stream].body)
        assert b"new" not in bodies


def test_https_only_does_not_reveal_a_service_on_another_listener(tmp_path):
    with Site(tmp_path, [service("admin", [WWW], listeners=["internal"], https_only=True)], BOTH) as site:
        assert [site.get(on=on) for on in BOTH] == [421, 308]
        assert site.get("/.well-known/acme-challenge/token") == 421


def test_a_rescued_request_keeps_its_listener(tmp_path):
    cluster = Rescuing(tmp_path, {"eu-west": 1, "us-east": 1})
    dead, internal = f"127.0.0.1:{free_port()}", f"127.0.0.1:{free_port()}"
    for name, edge in cluster.edges.items():
        alive = edge.config["pools"][0]["origins"][0]["address"]
        edge.config["pools"].append({"name": "far", "origins": [dead if name == EU else alive]})
        edge.config["listeners"].append({"name": "internal", "probe": False,
                                         "address": internal if name == EU else f"127.0.0.1:{free_port()}"})
        edge.config["services"][0]["routes"].append(proxies("/far", proxy={"pool": "far"}))
        edge.config["services"][0]["listeners"] = ["internal"] + ["http"] * (name == EU)
    try:
        cluster.start().knows(EU, "us-east")
        assert "us-east" in fetch(internal, "/far/internal").text
        assert cluster.ask("/far/public").status >= 500
        with H2(cluster.door(US), papers(cluster.admit("older", "eu-west", "edge"))) as h2:
            assert h2.get("/far/unnamed", "GET", marker()).status == 503
        far = cluster.origins["us-east-origin-1"]
        assert not far.requests("/far/public") and not far.requests("/far/unnamed")
    finally:
        cluster.stop()


@pytest.mark.parametrize("services, status, words", [
    ([service("a", ["*"], listeners=["public"]), service("b", ["*"], listeners=["internal"])], 0, ""),
    ([service("a", ["*", "*.x"], listeners=["public"]), service("b", ["_", ".x"], listeners=["internal"])], 0, ""),
    ([service("a", ["*"]), service("b", ["_"], listeners=["internal"])], 0, '"_" has no effect'),
    ([service("a", ["x"], listeners=["public"]), service("b", ["X"], listeners=list(BOTH))], 78, "listed already"),
    ([service("a", ["x"]), service("b", ["x"], listeners=["public"])], 78, "listed already"),
    ([service("a", ["x"], listeners=["public"]), service("b", ["x"])], 78, "listed already"),
    ([service("a", ["x"], listeners=["pubic"])], 78, 'there is no listener "pubic"'),
    ([service("a", ["x"], listeners=[])], 78, "`listeners` is empty"),
    ([service("a", ["x"], listeners=["public"])], 0, 'no service uses the listener "internal"'),
    ([service("a", ["x.*", r"~^\D+$", "~a:b/ c"])], 0, ""),
    ([service("a", ["~(a"])], 78, "parenthesis"),
    ([service("a", ["~*a"])], 78, "always ignores case"),
    *[([service("a", [host])], 78, "not a valid host") for host in ("~", "*.a.*", ".a.*", ".*", "a.*.b", "a*")]])
def test_check(tmp_path, services, status, words):
    got, said = check(tmp_path, services, listeners=LISTENERS)
    assert got == status and words in said and bool(words) == bool(said), said


def test_check_refuses_a_tcp_listener(tmp_path):
    status, said = check(tmp_path, [service("a", ["x"], listeners=["internal"])],
                         listeners=[LISTENERS[0], LISTENERS[1] | {"tcp": {"pool": "db"}}],
                         pools=[{"name": "db", "protocol": "tcp", "origins": ["127.0.0.1:5432"]}])
    assert status == 78 and "serves no HTTP" in said


def test_check_considers_only_the_listeners_of_a_service(tmp_path):
    certificate = Pki(tmp_path / "pki").issue("a.test", "a.test")
    listeners = [LISTENERS[0], LISTENERS[1] | {"tls": {"certificates": [certificate]}}]
    plain_http = service("http", ["uncovered.test"], {"path": {"prefix": "/"}, "redirect": {"scheme": "https"}},
                         listeners=["public"])
    https = service("https", ["a.*", "~b"], listeners=["internal"])
    assert check(tmp_path, [plain_http, https], listeners=listeners) == (0, "")
    _, said = check(tmp_path, [plain_http | {"hsts": {}}, https | {"https_only": True}], listeners=listeners)
    assert "`hsts` is sent only over TLS" in said and "`https_only` redirects nothing" in said
