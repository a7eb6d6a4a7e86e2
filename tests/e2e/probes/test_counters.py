# SPDX-License-Identifier: Apache-2.0
"""An edge counts its cluster's HTTP probes apart from clients' requests."""
import copy
import json

import pytest

from cluster import WWW
from managed_cluster import ManagedCluster
from origin import plain
from probe_proof import probe_headers
from rescue_site import EU, US, Rescuing
from wait import until

CLIENT_COUNTERS = ("requests_total", "responses_total", "request_duration_seconds_count", "response_body_bytes_total",
                   "cache_misses_total", "cache_passed_total", "cache_hits_total", "origin_retries_total",
                   "rescue_missed_total", 'ended_total{reason="done"}')


@pytest.fixture(scope="module")
def deployed(tmp_path_factory):
    site = ManagedCluster(tmp_path_factory.mktemp("counters"))
    try:
        for region in "eu-west", "us-east":
            site.add_region(region, 1)
        site.add_gtm("gtm-1")
        site.files["edge.yaml"]["stores"] = [{"name": "main", "memory": "16MiB"}]
        site.routes[-1]["cache"] = {"store": "main"}
        site.files["gtm.yaml"]["dns"]["zones"][0]["steer"][0]["probe"] = {
            "scheme": "http", "port": site.ports.http, "path": "/probe", "interval": "250ms", "timeout": "10s"}
        yield site.deploy()
    finally:
        site.stop()


@pytest.fixture
def site(deployed):
    files = copy.deepcopy(deployed.files)
    yield deployed
    deployed.files = files


def client_counts(site, edge: str) -> dict[str, float]:
    return {name: site.metric(edge, f"meridian_edge_{name}") for name in CLIENT_COUNTERS}


def await_probes(site, edge: str, status_class: str, n: int = 15) -> None:
    name = f'meridian_edge_probe_requests_total{{class="{status_class}"}}'
    before = site.metric(edge, name)
    until(lambda: site.metric(edge, name) >= before + n, f"{edge} answers probes with {status_class}", 90, 0.3)


def test_probes_are_no_load(site):
    def loads():
        members = site.status("gtm-1")["view"]["members"]
        return [each["load_rps"] for edge in members if edge["name"] in (EU, US) for each in (edge, *edge["services"])]

    await_probes(site, EU, "2xx")
    before = client_counts(site, EU)
    await_probes(site, EU, "2xx")
    assert client_counts(site, EU) == before
    until(lambda: loads() == [0] * 4, "the edges report no load", 60, 0.3)


def test_probes_do_not_dilute_the_error_rate(site):
    def counts():
        return [site.metric(EU, f"meridian_edge_responses_total{label}") for label in ('{class="5xx"}', "")]

    site.origins["eu-west-origin-1"].answers["/checkout"] = plain("", "500 Error")
    n_errors, n = counts()
    assert site.get(EU, "/checkout")[0] == 500
    assert Rescuing.ask(site, "/", Meridian_Probe="1").status == 200  # a client, without a proof
    await_probes(site, EU, "2xx")
    assert counts() == [n_errors + 1, n + 2]


def test_a_change_that_breaks_the_probe_is_rolled_back(site):
    await_probes(site, EU, "2xx", 40)
    site.routes.insert(0, {"path": {"exact": "/probe"}, "respond": {"status": 503}})
    assert "probes for service web with 5xx" in site.apply("--stage-wait", "60s", "--canary", EU, status=2)


def test_a_rate_limit_applies_only_to_clients(site):
    site.files["edge.yaml"]["guards"] = [
        {"name": "public", "limits": [{"name": "all", "key": "$host", "rate": "1/m", "burst": 1}]}]
    site.files["edge.yaml"]["services"][0]["guards"] = ["public"]
    assert "tested nothing" in site.apply("--stage-wait", "3s")
    await_probes(site, EU, "2xx")
    assert [Rescuing.ask(site, "/", Meridian_Probe="1").status for _ in range(3)] == [200, 200, 429]
    assert Rescuing.ask(site, "/probe", **probe_headers(site, "/probe")).status == 200
    for more in ({"Authorization": "Basic YTpi"}, {"Cookie": "a=b"}, {"Transfer_Encoding": "chunked"},
                 {"Connection": "upgrade", "Upgrade": "websocket"}):  # no member sends these
        assert Rescuing.ask(site, "/probe", **probe_headers(site, "/probe"), **more).status == 429, more
    assert site.metric(EU, 'meridian_edge_guard_refused_total{guard="public"}') == 5


def test_access_rules_apply_to_probes(site):
    site.files["edge.yaml"]["guards"] = [{"name": "closed", "access": [{"name": "everyone", "action": "deny"}]}]
    site.routes.insert(0, {"path": {"exact": "/probe"}, "guards": ["closed"], "respond": {"body": "ok"}})
    site.apply("--force")
    await_probes(site, EU, "4xx")
    assert site.metric(EU, 'meridian_edge_guard_refused_total{guard="closed"}') == 0


def test_a_clean_failover_is_only_a_warning(site):
    site.set_version("2")
    site.apply("--force")
    await_probes(site, US, "2xx")
    before = client_counts(site, US)
    site.origins["us-east-origin-1"].answers["/probe"] = plain("", "503 Service Unavailable")
    await_probes(site, US, "5xx", 30)
    assert client_counts(site, US) == before

    def severities():
        return {problem["severity"] for problem in json.loads(site.ctl("gtm-1", "status", "--json"))["problems"]}

    until(lambda: "warning" in severities() and "critical" not in severities(), f"{WWW} has failed over", 60, 0.5)


def test_probes_bypass_the_cache(site):
    origin = site.origins["eu-west-origin-1"]
    origin.answers["/probe"] = plain("ok", Cache_Control="max-age=3600")
    try:
        until(lambda: site.get(EU, "/probe") and site.metric(EU, "meridian_edge_cache_hits_total"), "the page is cached")
        n = len(origin.requests("/probe"))
        until(lambda: len(origin.requests("/probe")) >= n + 10, "probes still reach the origin")
    finally:
        del origin.answers["/probe"]
