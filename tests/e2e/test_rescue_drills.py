# SPDX-License-Identifier: Apache-2.0
"""Clients whose resolvers never ask again, while their region loses its origins, is drained, or is full."""
import contextlib
import socket
import ssl
import subprocess
import threading

import pytest

from clients import curl
from cluster import CLIENTS
from ports import free_port
from program import BIN
from rescue_site import AP, EU, US, Rescuing, papers
from wait import until


@pytest.fixture
def cluster(request, tmp_path):
    cluster = Rescuing(tmp_path, {"eu-west": getattr(request, "param", 1), "us-east": 1, "ap-southeast": 1})
    yield cluster
    cluster.stop()


@contextlib.contextmanager
def steady(ask, n_clients: int = 4):
    """Yields what each call has given, with how many had ended when it began."""
    def run(number: int) -> None:
        while not ended.is_set():
            began = len(results)
            try:
                results.append((began, ask(number)))
            except Exception as error:
                results.append((began, repr(error)))
    ended, results = threading.Event(), []
    threads = [threading.Thread(target=run, args=(number,)) for number in range(n_clients)]
    for thread in threads:
        thread.start()
    try:
        yield results
    finally:
        ended.set()
        for thread in threads:
            thread.join()


def more(results: list, n: int = 200) -> set:
    """What so many requests get that begin from now on."""
    start = len(results)
    until(lambda: len(results) > start + n, "the clients go on", 60)
    return {result for began, result in results[start:] if began > start}


def test_when_the_origins_are_killed_clients_lose_only_what_was_in_flight(cluster):
    addresses = [f"127.0.0.1:{free_port()}" for _ in range(2)]
    origins = [subprocess.Popen([BIN / "meridian-origin", "--listen", address, "--region", "eu-west", "--server", "one"])
               for address in addresses]

    def ask(number: int) -> str | int:
        answer = cluster.ask("/", body=b"x" * 2000 * (number % 2))
        return answer.body.split()[0].decode() if answer.status == 200 else answer.status
    try:
        until(lambda: all(curl(f"http://{address}/").status == 200 for address in addresses), "they listen")
        cluster.edges[EU].config["pools"][0]["origins"] = [{"address": address} for address in addresses]
        cluster.edges[EU].config["pools"][0]["health_check"]["fall"] = 5
        cluster.start().knows(EU, "us-east", "ap-southeast")
        with steady(ask) as results:
            assert more(results) == {"region=eu-west"}
            for origin in origins:
                origin.kill()
            for origin in origins:
                origin.wait()
            dead_at = len(results)
            until(lambda: cluster.region_for(CLIENTS["eu-west"]) == "us-east", "DNS has moved those who ask")
            more(results)
            loads = {member["name"]: (member["load_rps"], member["services"][0]["load_rps"])
                     for member in cluster.status("gtm-1")["view"]["members"] if member["services"]}
            assert max(loads[US]) < min(loads[EU]) / 2, "it is demand where it has come"
            cluster.reload(EU)
            cluster.gtms["gtm-1"].kill()
            assert more(results) == {"region=us-east"}
            assert cluster.edges[US].stop() == 0
            assert more(results) == {"region=ap-southeast"}
        lost = [(began, result) for began, result in results if not str(result).startswith("region=")]
        assert len(lost) <= 4 * len(origins) and all(began <= dead_at for began, _ in lost), (dead_at, lost)
    finally:
        for origin in origins:
            origin.kill()
            origin.wait()


def test_the_excess_alone_leaves_and_no_more_than_there_is_room_for(cluster):
    cluster.edges[EU].config["services"][0]["capacity"] = {"requests_per_second": 10}
    for config in (edge.config for edge in cluster.edges.values()):
        config["pools"].append(config["pools"][0] | {"name": "sessions", "sticky": {"cookie": "at"}})
        config["services"][0]["routes"].append({"path": {"prefix": "/login"}, "proxy": {"pool": "sessions"}})
    cluster.edges[US].config["node"]["capacity"] = {"requests_per_second": 10}
    cluster.start().knows(EU, "us-east", "ap-southeast")
    with steady(lambda number: cluster.served_by("/x"), 2) as results:
        until(lambda: cluster.counted(EU, "excess"), "it notices")
        start = len(results)
        until(lambda: {result for _, result in results[start:]} >= {"eu-west", "ap-southeast"}, "some stay, some go far")
        more(results, 500)
        assert {cluster.served_by("/login") for _ in range(20)} == {"eu-west"}, "a session begins where it goes on"
    assert {result for _, result in results} <= set(cluster.regions)
    assert cluster.counted(US, "taken") + cluster.counted(US, "declined") < cluster.counted(AP, "taken")


def test_an_edge_that_is_over_its_metric_gives_some_away(cluster):
    (cluster.folder / "db-load").write_text("20")
    cluster.edges[EU].config["node"]["capacity"]["metric"] = {"file": str(cluster.folder / "db-load"), "limit": 10}
    cluster.start()
    for region in ("us-east", "eu-west"):
        until(lambda: cluster.served_by("/x") == region, f"some are served in {region}", 90)


def test_a_drained_region_tells_no_impostor_and_serves_when_nobody_else_does(cluster):
    """At the address of us-east-1 there is another edge of the cluster."""
    def pose() -> None:
        with contextlib.suppress(OSError):
            while sock := door.accept()[0]:
                try:
                    heard.append(tls.wrap_socket(sock, server_side=True).recv(100))
                except OSError:
                    heard.append(b"")
    heard, tls = [], papers(cluster.admit("other", "us-east", "edge"), protocol=ssl.PROTOCOL_TLS_SERVER)
    with socket.create_server(("127.0.0.1", 0)) as door:
        threading.Thread(target=pose, daemon=True).start()
        cluster.edges[US].config["listeners"][-1]["advertise"] = "127.0.0.1:%d" % door.getsockname()[1]
        cluster.start().knows(EU, "us-east", "ap-southeast")
        cluster.ctl("gtm-1", "override", "eu-west", "drain", "--ramp", "0s")
        until(lambda: cluster.served_by("/x") == "ap-southeast", "it is carried past him")
        cluster.edges[AP].config["services"][0]["rescue"] = False
        cluster.reload(AP)
        until(lambda: cluster.served_by("/x") == "eu-west", "it comes back")
        assert cluster.served_by("/up", body=b"x" * 2_000_000) == "eu-west"
        assert cluster.origins["eu-west-origin-1"].requests("/up")[0].body == b"x" * 2_000_000
        assert set(until(lambda: heard, "he was tried")) == {b""}


@pytest.mark.parametrize("cluster", [6], indirect=True, scope="function")
def test_a_ward_rescues_and_is_asked(cluster):
    for edge in cluster.edges.values():
        edge.config["workers"] = 1
    cluster.start()
    ward = until(lambda: next(name for name in cluster.edges if cluster.status(name)["view"].get("regional")),
                 "one is a ward", 120, 0.5)
    cluster.knows(ward, "us-east", "ap-southeast").knows(US, "eu-west", "ap-southeast")
    cluster.origins["us-east-origin-1"].stop()
    until(lambda: cluster.served_by("/x", US) == "eu-west" and cluster.counted(ward, "taken"), "he is asked")
    cluster.knows(ward, "ap-southeast")
    cluster.origins["eu-west-origin-1"].stop()
    assert cluster.served_by("/x", ward) == "ap-southeast"
