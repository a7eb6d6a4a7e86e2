# SPDX-License-Identifier: Apache-2.0
"""What a stage takes for a failure, and what it does not. Each test has a new edge, which has learned no response times."""
import time

import pytest

from cluster import ZONE_NAME
from managed_cluster import ManagedCluster
from origin import plain
from paced_traffic import Traffic, after, download_slowly, get, query
from ports import free_port
from wait import until
from watch_site import EDGE, HALF, OLD, ROLLED_BACK, move_cart, shoppers, small_cluster

CHUNK = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n"


@pytest.fixture
def cluster(tmp_path):
    with small_cluster(tmp_path) as cluster:
        yield cluster


def truncated(_, peer):
    peer.sock.sendall(HALF)
    raise EOFError


FAULTS = {
    "abandoned": (after(100), 1.5, {}, "a stall"),
    "cached": (after(100), 100, {"cache": {"store": "main"}}, "a stall"),
    "slower": (after(2), 100, {}, "a slow response"),
    "body": (after(100, first=HALF), 100, {}, "a stall"),
    "body-abandoned": (after(100, first=HALF), 2, {}, "a stall"),
    "chunked-body": (after(100, first=CHUNK), 2, {}, "a stall"),
    "truncated": (truncated, 100, {}, "a truncated response"),
    "grpc": (plain("", content_type="application/grpc", grpc_status="14"), 100, {}, "a gRPC error"),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_a_fault_on_a_small_route_is_rolled_back(cluster, fault):
    answer, patience_s, route, reason = FAULTS[fault]
    move_cart(cluster, answer, **route)
    with shoppers(cluster, patience_s):
        assert reason in cluster.apply("--stage-wait", "3s", status=ROLLED_BACK)


def test_errors_that_stale_if_error_hides_are_rolled_back(tmp_path):
    def prepare(cluster):
        cluster.origins[OLD].answers["/cart"] = plain("cart", cache_control="max-age=1")
        cluster.routes.insert(0, {**cluster.routes[-1], "path": {"exact": "/cart"}, "proxy": "cart", "cache": {"store": "main"}})
        cluster.files["regions/eu-west/edge.yaml"]["pools"].append({"name": "cart", "origins": [cluster.origins[OLD].address]})

    with small_cluster(tmp_path, prepare) as cluster, shoppers(cluster) as traffic:
        cluster.origins["new"].answers["/cart"] = b"HTTP/1.1 500 Error\r\nContent-Length: 0\r\n\r\n"
        cluster.files["regions/eu-west/edge.yaml"]["pools"][-1]["origins"] = [cluster.origins["new"].address]
        assert "sampled origin requests" in cluster.apply("--stage-wait", "5s", status=ROLLED_BACK)
        assert set(traffic.results["cart"]) == {200}


def test_a_hang_of_a_url_that_no_origin_has_answered_is_rolled_back(tmp_path):
    def prepare(cluster):
        cluster.routes.insert(0, {"path": {"prefix": "/cart"}, "respond": {"body": "empty"}})
        cluster.files["edge.yaml"]["services"][0]["stall_timeout"] = "60s"  # the stage ends before any stall

    with small_cluster(tmp_path, prepare) as cluster, shoppers(cluster):
        move_cart(cluster, after(100))
        assert "still wait for an origin" in cluster.apply("--stage-wait", "3s", status=ROLLED_BACK)


def test_a_canary_that_steering_relieves_is_still_rolled_back(tmp_path):
    def prepare(cluster):
        cluster.files["edge.yaml"]["listeners"].append(
            {"name": "rescue", "address": f"${{node.address}}:{free_port()}", "rescue": True})

    with small_cluster(tmp_path, prepare, n_edges=3) as cluster, Traffic() as traffic:
        for edge in cluster.edges:
            for network in range(8):
                traffic.add(edge, 2, get, cluster.http(edge), "/cart", 1, f"127.0.{network}.1")
        traffic.await_results(EDGE, 100)
        move_cart(cluster, after(100))
        text = cluster.apply("--stage-wait", "30s", "--canary", EDGE, status=ROLLED_BACK)
        assert text.count("stage: ") == 1 and "only by rescue" in text, text


def test_the_timeouts_of_an_undone_revision_do_not_stop_the_next(cluster):
    cluster.files["regions/eu-west/edge.yaml"]["pools"][1]["first_byte_timeout"] = "25s"
    move_cart(cluster, after(100))
    with shoppers(cluster) as traffic:
        cluster.apply("--stage-wait", "30s", status=ROLLED_BACK)
        del cluster.routes[0]
        cluster.apply("--stage-wait", "25s")
        assert traffic.results["cart"].count(504) > 20


def test_probes_are_no_traffic_but_their_failure_is_rolled_back(tmp_path):
    def prepare(cluster):
        cluster.files["gtm.yaml"]["dns"]["zones"][0]["steer"][0]["probe"] = {
            "scheme": "http", "port": cluster.ports.http, "path": "/cart"}

    with small_cluster(tmp_path, prepare, n_edges=2) as cluster:
        until(lambda: cluster.metric(EDGE, "meridian_edge_probe_responses_total") > 5, "probes arrive", 60, 0.5)
        cluster.set_version("2")
        assert "tested nothing" in cluster.apply("--stage-wait", "3s")
        move_cart(cluster, after(100))
        assert "fail the probe of service web" in cluster.apply("--stage-wait", "30s", status=ROLLED_BACK)


def test_only_answers_that_became_empty_count_in_a_signed_zone(tmp_path):
    def prepare(cluster):
        cluster.files["gtm.yaml"]["dns"]["zones"][0]["dnssec"] = {"policy": "csk", "denial": "compact"}

    with small_cluster(tmp_path, prepare) as cluster:
        def answers():
            return [query(cluster.dns("gtm-1"), f"mail.{ZONE_NAME}", rtype) for rtype in ("AAAA", "HTTPS")]

        assert answers() == ["NOERROR", "NODATA"]
        n_before = cluster.metric("gtm-1", "meridian_gtm_zone_empty_total")
        cluster.files["zones/main.zone"] = cluster.files["zones/main.zone"].replace("mail    IN", "post    IN")
        cluster.apply("--force")
        assert answers() == ["NODATA", "NODATA"]
        assert cluster.metric("gtm-1", "meridian_gtm_zone_empty_total") == n_before + 1


def test_waiting_that_begins_with_a_good_change_is_no_failure(cluster):
    answers = cluster.origins[OLD].answers
    answers.update({"/poll": after(8), "/stream": after(100, first=CHUNK), "/large": plain(bytes(16 << 20)),
                    "/events": plain("none")})
    assert get(cluster.http(EDGE), "/large") == get(cluster.http(EDGE), "/events") == 200
    answers["/events"] = after(100, first=b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n: open\n\n")
    cluster.set_version("2")
    with shoppers(cluster), Traffic() as waiting:
        for path in ("/poll", "/stream", "/events"):
            waiting.add(path, 1, get, cluster.http(EDGE), path)
        waiting.add("large", 1, download_slowly, cluster.http(EDGE), "/large")
        cluster.apply("--stage-wait", "25s")


def test_a_pause_of_the_origin_is_no_failure(cluster):
    requested_at = []

    def paused(seen, peer):
        requested_at.append(time.monotonic())
        after(max(requested_at[0] + 5 - time.monotonic(), 0))(seen, peer)

    move_cart(cluster, paused)
    with Traffic() as traffic:
        traffic.add("cart", 20, get, cluster.http(EDGE), "/cart")
        traffic.await_results("cart", 100)
        cluster.apply("--stage-wait", "15s")


@pytest.mark.parametrize("how", ["region", "edge", "stop"])
def test_a_region_can_be_removed_only_when_it_is_drained_or_gone(tmp_path, how):
    cluster = ManagedCluster(tmp_path)
    try:
        cluster.add_region("eu-west", 1)
        cluster.add_region("us-east", 1)
        cluster.add_gtm("gtm-1")
        gtm = cluster.deploy().files["gtm.yaml"]
        gtm["regions"] = [region for region in gtm["regions"] if region["name"] != "us-east"]
        del gtm["dns"]["zones"][0]["steer"][0]["overrides"]
        assert "reports region us-east as down" in cluster.apply("--stage-wait", "30s", status=ROLLED_BACK)
        cluster.settle()
        if how == "stop":
            cluster.edges["us-east-1"].stop()
        else:
            cluster.ctl("gtm-1", "drain", how, *(["us-east", "--ramp", "0s"] if how == "region" else ["us-east-1"]))
        until(lambda: cluster.in_dns("us-east") == {"eu-west-1"}, "us-east has left DNS", 60, 0.2)
        cluster.apply("--stage-wait", "2s")
    finally:
        cluster.stop()
