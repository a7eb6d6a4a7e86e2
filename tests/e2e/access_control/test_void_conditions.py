# SPDX-License-Identifier: Apache-2.0
"""A rule that would admit everyone by mistake is an error in a file, and fails closed in a stored revision."""
import pathlib

import pytest

from bound_site import Site, check, fetch, proxies, says, service
from managed_cluster import ManagedCluster
from wait import until

EX_CONFIG = 78
OFFICE = {"clients": ["192.0.2.0/24"]}
GEOGRAPHY = {"database": str(pathlib.Path(__file__).parents[3] / "deploy/geo/country.mmdb")}
EMPTY = "this list is empty"


def allow(**conditions) -> dict:
    return {"access": [{"name": "office", "action": "allow", **conditions}, {"name": "others"}]}


def deny(**conditions) -> dict:
    return {"access": [{"name": "bad", **conditions}]}


def limit(key: str) -> dict:
    return {"limits": [{"name": "each", "key": key, "rate": "1/h"}]}


# A guard, and the words of its error.
GUARDS = [
    *[(allow(**{key: []}), EMPTY) for key in ("clients", "lists", "countries", "methods", "headers", "variables")],
    (deny(clients=["127.0.0.0/8"], headers=[]), EMPTY),
    (allow(clients=["127.0.0.0/8"], dry_run=True), "really lets clients in"),
    ({"access": [{"name": "office", "action": "allow", **OFFICE}]}, "add {name: others, action: deny}"),
    (deny(headers=[{"name": "User-Agent", "value": "*curl*"}]), "not a wildcard"),
    (deny(variables=[{"name": "$path", "prefix": "admin"}]), "begins with"),
    (allow(headers=[{"name": "User-Agent", "regex": "~*bot", "not": True}]), "nginx operator"),
    (limit("$user"), "always empty here"), (limit("$status"), "has no value yet"), (limit("client_address"), "is a constant"),
]
ONLY_CHECKED = [
    *[(allow(certificate={key: []}), EMPTY) for key in ("subjects", "issuers", "fingerprints")],
    (allow(clients=None), "expected a list"), (deny(countries=["UK"]), "is GB"),
    (deny(certificate={"subjects": ["/CN=mallory"]}), "can never match"),
    ({"jwt": {"keys_url": "https://login.example/keys", "audiences": []}}, EMPTY),
    (limit("$map_tier") | {"jwt": {"keys_url": "https://login.example/keys"}}, "runs before authentication"),
]
CLOSED = {"guards": ["closed"]}
# The routes of a service, and the words of its error. Each would serve /admin/a.php.
ROUTES = [
    *[([says("staff", match={key: []})], EMPTY) for key in ("methods", "clients", "headers", "query", "cookies", "variables")],
    ([says("staff", "/admin/*.php", **CLOSED), says("staff")], "not as a pattern"),
    ([says("staff", {"regex": "^admin/"}, **CLOSED), says("staff")], "no path matches"),
    ([says("staff", {"regex": "~* ^/admin/"}, **CLOSED), says("staff")], "nginx operator"),
    ([says("staff", match={"methods": ["any"]}, **CLOSED), says("staff")], "list each method"),
    ([says("staff", {"regex": "^/"}), says("staff", "/admin/", **CLOSED)], "lacks its guards"),
]


@pytest.mark.parametrize("guard, words", GUARDS + ONLY_CHECKED)
def test_a_guard_is_refused(tmp_path, guard, words):
    status, said = check(tmp_path, [service("a", ["*"], guards=["g"])], guards=[{"name": "g", **guard}],
                         maps=[{"name": "tier", "from": "$user"}], **({"geography": GEOGRAPHY} if words == "is GB" else {}))
    assert status == EX_CONFIG and any(words in line and "warning" not in line for line in said.splitlines()), said


@pytest.mark.parametrize("routes, words", [*ROUTES, ([says("a", {"regex": "%2F"})], "sees the decoded path")])
def test_a_route_is_refused(tmp_path, routes, words):
    status, said = check(tmp_path, [service("a", ["*"], *routes)], guards=[{"name": "closed", **deny()}])
    assert status == EX_CONFIG and any(words in line and "warning" not in line for line in said.splitlines()), said


@pytest.mark.parametrize("conditions, words", [
    ({"clients": "${env.UNSET:-}"}, "expected a list"),
    ({"headers": [{"name": "X-Key", "value": "${env.UNSET:-}"}]}, "the substituted value is empty")])
def test_an_empty_substitution_is_refused(tmp_path, conditions, words):
    status, said = check(tmp_path, [service("a", ["*"], guards=["g"])], guards=[{"name": "g", **allow(**conditions)}], interpolate=True)
    assert status == EX_CONFIG and words in said, said


def test_the_guards_of_a_tcp_service_belong_on_its_listener(tmp_path):
    status, said = check(tmp_path, [{"name": "db", "pools": ["db"], **CLOSED}], guards=[{"name": "closed", **deny()}],
                         pools=[{"name": "db", "origins": ["127.0.0.1:5432"]}],
                         listeners=[{"name": "db", "address": "127.0.0.1:8080", "tcp": {"pool": "db"}}])
    assert status == EX_CONFIG and 'on the TCP listener "db"' in said, said


def test_an_empty_list_file_admits_nobody(tmp_path):
    (tmp_path / "office").write_text("# nobody\n")
    with Site(tmp_path, [service("a", ["*"], proxies(), guards=["g"])],
              guards=[{"name": "g", **allow(clients=[], lists=[str(tmp_path / "office")])}]) as site:
        assert site.get() == 403


def test_a_stored_revision_loads_and_fails_closed(tmp_path):
    cluster = ManagedCluster(tmp_path)
    cluster.add_region("eu-west", 1)
    cluster.add_gtm("gtm-1")
    edge, file = cluster.edges["eu-west-1"], cluster.files["edge.yaml"]
    at = file["listeners"][0]["address"].replace("${node.address}", edge.config["node"]["addresses"][0])
    services = [*[service(f"g{i}", [f"g{i}.test"], guards=[f"g{i}"]) for i in range(len(GUARDS))],
                *[service(f"r{i}", [f"r{i}.test"], *routes) for i, (routes, _) in enumerate(ROUTES)]]
    try:
        cluster.deploy()
        file["guards"] = [{"name": "closed", **deny()}, *[{"name": f"g{i}", **guard} for i, (guard, _) in enumerate(GUARDS)]]
        file["services"] += services
        cluster.set_version("2")
        assert EMPTY in cluster.apply(status=EX_CONFIG)
        edge.shut_down()
        cluster.await_members(["gtm-1"])
        cluster.apply("--stage-wait", "0s", "--force")  # no edge checks it
        edge.start()
        until(lambda: cluster.versions() == {"2"}, "the edge loads the stored revision")
        # A limit admits the first request.
        statuses = {one["name"]: [fetch(at, "/admin/a.php", host=one["hosts"][0]).status for _ in range(2)][1] for one in services}
        assert {name: status for name, status in statuses.items() if status not in (403, 429)} == {}
        assert cluster.status(edge.name)["invalid_entries"]
    finally:
        cluster.stop()
