# SPDX-License-Identifier: Apache-2.0
"""`scope: cluster` with a large region, a small one and no GTM. test_limit_relay.c covers the accuracy in depth."""
import itertools
import signal

import pytest

from cluster import Cluster
from limit_site import RATE, add_limits, get, use_up_a_key
from program import now_s, run_tool
from wait import until
from watch_site import small_cluster

FAR = "us-east-1"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Cluster(tmp_path_factory.mktemp("limit"))
    try:
        site.add_region("us-east", 1)
        site.add_region("eu-west", 6)
        for edge in site.edges.values():
            edge.config["cluster"]["join"] = [site.edges[FAR].config["cluster"]["listen"]]
            del edge.config["pools"][0]["health_check"]
            edge.config["workers"] = 1 if edge.name == FAR else 2  # one reply then proves a reload
            add_limits(edge)
        yield site.start()
    finally:
        site.stop()


def local_edge(site) -> str:
    def find() -> str:
        posts = {member["name"]: member.get("post") for member in site.status(FAR)["view"]["members"]}
        assert sorted(filter(None, posts.values())) == ["representative"] * 3 + ["speaker"] * 2 + ["ward"]
        return next(name for name, post in posts.items() if post == "ward")
    return until(find, "one edge sees only its region", 120, 0.5)


def test_a_thinly_spread_key_gets_its_rate(site):
    edges = itertools.cycle(site.edges)

    def offer(seconds: int) -> float:
        """Offers three times the rate, which is less than the rate at each edge."""
        began, n = now_s(), 0
        for i in range(3 * RATE * seconds):
            until(lambda: now_s() >= began + i / 3 / RATE, "the next request is due", pause_s=0.01)
            n += get(site, next(edges), fast="key").status == 200
        assert now_s() - began < 1.5 * seconds, "the client was too slow"
        return n / (now_s() - began)
    until(lambda: offer(3) and 0.8 * RATE <= offer(4) <= 1.2 * RATE, "the key gets its rate", 120)


def test_a_request_counts_at_every_edge(site):
    local = local_edge(site)
    use_up_a_key(site, FAR, [local])
    key = use_up_a_key(site, local, [edge for edge in site.edges if edge != local])
    headers = get(site, FAR, slow=key).headers
    assert 3400 < int(headers["Retry-After"]) <= 3600
    assert headers["RateLimit"] == f'"slow";r=0;t={headers["Retry-After"]}'
    assert headers["RateLimit-Policy"] == '"slow";q=1;w=3600'


def test_counters_survive_a_new_secret_and_a_reload_unless_it_raises_the_rate(site):
    key, edge = use_up_a_key(site, "eu-west-1", [FAR]), site.edges[FAR]
    site.ctl(FAR, "keyring", "install")
    for words in (("use", 2), ("remove", 1)):
        until(lambda: [site.ctl(FAR, "keyring", *words)], f"keyring {words} succeeds", 60, 0.5)
    use_up_a_key(site, "eu-west-1", [FAR])
    for rate, status in (("1/h", 429), ("2/h", 200)):
        edge.config["guards"][0]["limits"][1]["rate"] = rate
        edge.config["services"][0]["routes"].append({"path": {"prefix": f"/{rate}"}, "respond": {"status": 202}})
        edge.write_config()
        edge.signal(signal.SIGHUP)
        until(lambda: get(site, FAR, f"/{rate}").status == 202, "the edge has reloaded")
        assert get(site, FAR, slow=key).status == status
    use_up_a_key(site, "eu-west-1", [FAR])


def test_counters_survive_a_rollout_and_its_undo(tmp_path):
    def prepare(cluster):
        cluster.files["edge.yaml"]["guards"] = [{"name": "api", "limits": [
            {"name": "slow", "key": "$header_slow", "rate": "1/h", "scope": "cluster", "max_keys": 1000}]}]
        cluster.routes.append({"path": {"prefix": "/api"}, "respond": {"status": 200}, "guards": ["api"]})

    with small_cluster(tmp_path, prepare, n_edges=2) as cluster:
        first, second = cluster.edges
        keys = [use_up_a_key(cluster, first, [second])]
        cluster.set_version("2")
        cluster.apply()
        keys.append(use_up_a_key(cluster, second, [first]))
        cluster.rollout("undo", "--wait")
        assert cluster.versions() == {"1"}
        keys.append(use_up_a_key(cluster, first, [second]))
        assert {get(cluster, edge, slow=key).status for edge in cluster.edges for key in keys} == {429}


def test_another_edge_relays_when_the_root_dies(site):
    local = local_edge(site)
    root = until(lambda: [edge for edge in site.edges if site.metric(edge, "meridian_cluster_limit_peers") == 6],
                 "one edge relays for the region")[0]
    site.edges[root].kill()
    use_up_a_key(site, local, [FAR])
    site.edges[root].start()
    use_up_a_key(site, root, [FAR, local])


@pytest.mark.parametrize("setting, status, words", [
    ("concurrent: 5", 78, 'applies only to "rate"; for "concurrent"'),
    ("bandwidth: 1MiB", 78, 'applies only to "rate"; for "bandwidth"'),
    ("rate: 1/s", 0, "`scope: cluster` needs a `cluster` section")])
def test_check_names_what_cannot_be_shared(tmp_path, setting, status, words):
    (tmp_path / "edge.yaml").write_text(f"""\
node: {{name: edge, region: eu}}
listeners: [{{name: http, address: "127.0.0.1:8080"}}]
guards: [{{name: api, limits: [{{name: all, key: all, scope: cluster, {setting}}}]}}]
services: [{{name: web, hosts: [a.example], guards: [api], routes: [{{path: {{prefix: /}}, respond: {{status: 200}}}}]}}]
""")
    assert words in run_tool("meridian-edge", "--check", tmp_path / "edge.yaml", status=status)
