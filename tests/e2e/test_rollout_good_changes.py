# SPDX-License-Identifier: Apache-2.0
"""Under steady mixed traffic, 50 good changes in a row complete with no rollback and no failed request."""
import collections
import contextlib
import itertools

from cluster import WWW, ZONE_NAME
from load import H2, tls_context
from managed_cluster import ManagedCluster
from origin import plain
from paced_traffic import Traffic, after, get, query

N_CHANGES = 50


def pools(cluster) -> list[dict]:
    return [cluster.files[f"regions/{region}/edge.yaml"]["pools"][0] for region in cluster.regions]


def change_response(cluster, n):
    cluster.set_version(f"change {n}")


def add_record(cluster, n):
    cluster.files["zones/main.zone"] += f"host-{n} IN A 192.0.2.{n}\n"


def rename_origins(cluster, _):
    for pool in pools(cluster):
        for origin in pool["origins"]:
            host, port = origin["address"].split(":")
            origin["address"] = f"{'127.0.0.1' if host == 'localhost' else 'localhost'}:{port}"


def add_or_remove_origin(cluster, _):
    for region, pool in zip(cluster.regions, pools(cluster)):
        second = {"address": cluster.origins[f"{region}-origin-2"].address}
        pool["origins"][1:] = [] if pool["origins"][1:] else [second]


def change_ttl(cluster, n):
    cluster.files["gtm.yaml"]["dns"]["zones"][0]["steer"][0]["ttl"] = f"{10 + n}s"


def toggle_cache(cluster, _):
    if cluster.routes[-1].pop("cache", None) is None:
        cluster.routes[-1]["cache"] = {"store": "main"}


def change_health_check(cluster, n):
    for pool in pools(cluster):
        pool["health_check"]["http"]["path"] = f"/health-{n}"


def replace_certificate(cluster, n):
    certificate = cluster.authority.issue(f"host-{n}.{ZONE_NAME}", WWW, f"*.{ZONE_NAME}")
    cluster.files["edge.yaml"]["listeners"][1]["tls"]["certificates"] = [certificate]


def add_or_remove_steered_service(cluster, _):
    services, steer = cluster.files["edge.yaml"]["services"], cluster.files["gtm.yaml"]["dns"]["zones"][0]["steer"]
    name = f"extra.{ZONE_NAME}"
    services[1:] = [] if services[1:] else [
        {"name": "extra", "hosts": [name], "routes": [{"path": {"prefix": "/"}, "respond": {"body": "extra"}}]}]
    steer[1:] = [] if steer[1:] else [{"name": name, "service": "extra", "policy": "failover"}]


def rename_pool(cluster, n):
    for pool in pools(cluster):
        pool["name"] = f"app-{n}"
    for route in cluster.routes:
        if "proxy" in route:
            route["proxy"]["pool"] = f"app-{n}"


CHANGES = (change_response, add_record, rename_origins, add_or_remove_origin, change_ttl, toggle_cache,
           change_health_check, replace_certificate, add_or_remove_steered_service, rename_pool)
EXPECTED = {"/": 200, "/page": 200, "/static": 200, "/slow": 200, "/missing": 404, "leaves": "TimeoutError",
            "h2": ("200", "200", "200"), "A": "NOERROR", "AAAA": "NODATA", "unknown": "NXDOMAIN"}


def browse(at: str, tls) -> tuple:
    with contextlib.closing(H2(at, tls)) as connection:
        streams = [connection.finish(number) for number in [connection.ask(path) for path in ("/", "/static", "/slow")]]
    return tuple(stream.reset or stream.fields[":status"] for stream in streams)


def start_clients(cluster, traffic: Traffic) -> None:
    for edge in cluster.edges:
        for path, per_s in {"/": 3, "/page": 2, "/static": 2, "/slow": 0.3, "/missing": 1}.items():
            traffic.add(path, per_s, get, cluster.http(edge), path)
        traffic.add("leaves", 0.5, get, cluster.http(edge), "/poll", 1)
        traffic.add("h2", 0.7, browse, cluster.https(edge), tls_context(cluster.authority.ca, "h2"))
    for gtm in cluster.gtms:
        traffic.add("A", 5, query, cluster.dns(gtm), WWW, "A")
        traffic.add("AAAA", 3, query, cluster.dns(gtm), WWW, "AAAA")
        traffic.add("unknown", 1, query, cluster.dns(gtm), f"unknown.{ZONE_NAME}", "A")


def test_good_changes_harm_nobody(tmp_path):
    cluster = ManagedCluster(tmp_path)
    try:
        cluster.add_region("eu-west", 2, origins=2)
        cluster.add_region("us-east", 1, origins=2)
        for gtm in ("gtm-1", "gtm-2"):
            cluster.add_gtm(gtm)
        cacheable = plain("cacheable", cache_control="max-age=5")
        for origin in cluster.origins.values():
            origin.answers.update({"/page": cacheable, "/static": after(0.3, cacheable), "/slow": after(1.5),
                                   "/poll": after(30), "/missing": plain("", "404 Not Found")})
        cluster.routes[1:1] = [{"path": {"exact": "/static"}, "proxy": {"pool": "app"}, "cache": {"store": "main"}},
                               {"path": {"exact": "/poll"}, "proxy": {"pool": "app"}}]
        cluster.files["edge.yaml"]["stores"] = [{"name": "main", "memory": "16MiB"}]
        cluster.deploy()
        with Traffic() as traffic:
            start_clients(cluster, traffic)
            traffic.await_results("/", 100)
            for n, change in zip(range(N_CHANGES), itertools.cycle(CHANGES)):
                print(n, change.__name__)
                change(cluster, n)
                assert "is complete" in cluster.apply("--stage-wait", "2s")
        for label, n in traffic.n_started.items():
            traffic.await_results(label, n)
        print({label: collections.Counter(results) for label, results in traffic.results.items()})
        assert {label: set(results) for label, results in traffic.results.items()} == {
            label: {result} for label, result in EXPECTED.items()}
    finally:
        cluster.stop()
