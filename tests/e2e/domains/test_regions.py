# SPDX-License-Identifier: Apache-2.0
"""Customer domains in a cluster: one order whichever edges are reached, and no loss of an edge causes another."""
import concurrent.futures
import contextlib
import shutil
import signal
import socket

import pytest

from acme_proxy import problem
from clients import curl
from domain_site import ASK, DomainSite
from origin import Origin, plain
from ports import free_port
from program import shut_down
from wait import until

REGIONS = {"eu-west": 1, "us-east": 1, "ap-southeast": 1}


def stored(edge) -> int:
    return len(list((edge.folder / "acme/domains").glob("*.pem")))


def start(site: DomainSite) -> DomainSite:
    rescue_port = free_port()
    for edge in site.edges.values():
        edge.config["acme"].update(propagation_delay="500ms", retry="1s")
        edge.config["listeners"].append({"name": "rescue", "address": f"{site.address[edge.name]}:{rescue_port}", "rescue": True})
        edge.write_config()
    return site.start().settle(120)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = DomainSite(tmp_path_factory.mktemp("domains"), REGIONS, gtms=1)
    site.outsider = site.add_edge("eu-west-2", "eu-west", f"127.{site.octet}.1.2", list(site.origins.values())[:1])
    site.outsider.config["services"][0]["name"] = "other"
    site.configure(site.outsider).config["services"][0]["customer_hosts"]["ask"] = "/nobody"
    site.origins["eu-west-origin-1"].answers["/nobody"] = b"HTTP/1.1 404 No\r\nContent-Length: 0\r\n\r\n"
    site.serving = [site.edges[f"{region}-1"] for region in REGIONS]
    yield start(site)
    site.stop()


def test_clients_at_all_edges_and_a_validator_at_any_cause_one_order(site):
    names = [site.customer(f"shop-{number}.example.org", site.serving[number % 3]) for number in range(6)]
    visits = [(edge, name) for name in names for edge in site.serving]
    with concurrent.futures.ThreadPoolExecutor(len(visits)) as pool:
        serials = list(pool.map(lambda visit: site.serial(*visit), visits))
    assert all(serials) and len(set(serials)) == site.orders() == len(names)
    assert {site.get(edge, names[0]).text.split()[0] for edge in site.serving} == {f"region={region}" for region in REGIONS}
    assert not site.serial(site.outsider, names[0]) and not stored(site.outsider)


def test_the_loss_of_the_region_that_ordered_and_a_restart_of_all_cause_no_order(site):
    first, second, third = site.serving
    name = site.customer("survivor.example.org", second)
    serial = site.serial(first, name)
    assert site.serial(second, site.customer("unvisited.example.org", second))
    first.kill()
    shutil.rmtree(first.folder / "acme")
    assert serial and site.serial(second, name) == site.serial(third, name) == serial

    n_stored = stored(second)
    first.start()
    assert site.serial(first, name) == serial
    until(lambda: stored(first) == n_stored, "the new edge copies the domains that nobody has asked it for", 60)

    first.shut_down()
    shutil.rmtree(first.folder / "acme")
    first.start()
    until(lambda: site.is_up(first), "the new edge offers its service", 60, 0.01)
    assert stored(first), "a peer has answered it by then"
    until(lambda: stored(first) == n_stored, "it has the others again", 60)

    shut_down(site.programs)
    third.start()
    assert site.serial(third, name) == serial
    for program in site.programs:
        if not program.alive():
            program.start()
    site.settle(120)
    assert [site.serial(edge, name) for edge in site.serving] == [serial] * 3 and site.orders(name) == 1


def test_an_edge_that_restarts_during_an_order_answers_the_challenge(site, monkeypatch):
    first, _, third = site.serving
    until(lambda: site.serial(first, site.customer("ready.example.org", third)), "the edges order after their last start", 60, 1)
    name = site.customer("restarted.example.org", third)

    def restart() -> None:
        monkeypatch.undo()
        third.kill()
        third.start()

    monkeypatch.setattr(site.ca, "before_validation", restart)
    assert site.serial(first, name) and site.orders(name) == 1
    site.settle(120)


def test_a_removal_reaches_every_edge_even_one_that_was_down(site):
    first, second, third = site.serving
    name = site.customer("removed.example.org", third)
    assert site.call(first, "POST", f"name={name}")[0] == 200
    until(lambda: all(site.state(edge, name).get("state") == "valid" for edge in site.serving), "all have it", 60)
    assert all(site.serial(edge, name) for edge in site.serving) and site.orders(name) == 1
    n_stored = stored(third)
    third.shut_down()
    site.allowed.remove(name)
    assert site.call(second, "DELETE", f"name={name}")[0] == 200
    until(lambda: not site.serial(first, name) and not site.serial(second, name), "the running edges drop it", 10)
    third.start()
    until(lambda: stored(third) == n_stored - 1, "the key is deleted at the third", 60)
    assert not site.serial(third, name)
    site.settle(120)


def test_an_edge_that_was_allowed_a_name_before_its_removal_does_not_order_it(site):
    first, _, third = site.serving
    name = "allowed-once.example.org"
    site.allowed.add(name)
    assert curl(f"http://{site.http(third.name)}/", "-H", f"Host: {name}").status < 400
    assert site.call(first, "POST", f"name={name}")[0] == 200
    until(lambda: site.state(first, name).get("state") == "failing", "the name fails the DNS check")
    site.allowed.remove(site.customer(name, first))
    assert site.call(first, "DELETE", f"name={name}")[0] == 200
    assert not site.serial(third, name) and not site.orders(name)


def test_a_failure_of_the_ca_clears_without_a_further_order(site):
    first, second, _ = site.serving
    name = site.customer("second-try.example.org", second)

    def is_listed() -> bool:
        return "ACME CA" in site.ctl(first.name, "status")

    site.ca.faults.append((name, False, problem(500, "serverInternal")))
    site.call(first, "POST", f"name={name}")
    until(is_listed, "the failure is listed", pause_s=0.05)
    site.allowed.remove(name)
    site.call(first, "DELETE", f"name={name}")
    until(lambda: not is_listed(), "the CA is known to work", 60, 1)


def test_an_edge_whose_application_is_down_serves_a_domain_from_another_region(site):
    first, second, _ = site.serving
    origin = site.origins["eu-west-origin-1"]
    origin.stop()
    try:
        name = site.customer("rescued.example.org", second)
        until(lambda: site.get(first, name).text.startswith(("region=us-east", "region=ap-southeast")), "it is rescued", 60, 0.5)
        assert site.orders(name) == 1
    finally:
        origin.start()


def test_a_customers_write_goes_to_the_primary_and_top_counts_it(site):
    for origin in site.origins.values():
        origin.answers["/primary"] = plain("", "200 OK" if origin.name.startswith("us-east") else "503 Replica")
    for edge in site.serving:
        edge.config["services"][0]["primary"] = {"pool": "app", "path": "/primary"}
        site.reload(edge)
    first = site.serving[0]
    name = site.customer("writes.example.org", first)
    until(lambda: site.get(first, name, method="POST").text.startswith("region=us-east"), "the write is forwarded", 60, 0.2)
    until(lambda: site.get(first, name).text.startswith("region=eu-west"), "a read stays")
    until(lambda: name in site.ctl("gtm-1", "top", "--by", "host", "--count", 1), "top lists the host", 60, 0.5)
    for edge in site.serving:
        del edge.config["services"][0]["primary"]
        site.reload(edge)


def test_a_second_service_that_allows_the_name_does_not_take_it(site):
    first, second, third = site.serving
    name = site.customer("taken.example.org", first)
    serial = site.serial(first, name)
    greedy = {"name": "other", "customer_hosts": {"ask": "/health", "pool": "app"}, "routes": [{"respond": {"body": "other"}}]}
    site.outsider.config["services"][0]["customer_hosts"]["ask"] = "/health"
    site.reload(site.outsider)
    third.shut_down()
    shutil.rmtree(third.folder / "acme")
    third.config["services"].insert(0, greedy)
    third.write_config()
    third.start()
    assert site.get(third, name).text.startswith("region=")
    site.settle(120)
    assert not site.serial(site.outsider, name)
    assert site.call(site.outsider, "POST", f"name={name}")[0] == site.call(site.outsider, "DELETE", f"name={name}")[0] == 200
    assert [(site.serial(edge, name), site.state(edge, name)["service"]) for edge in site.serving] == [(serial, "web")] * 3
    assert site.orders(name) == 1
    del third.config["services"][0]
    site.reload(third)
    site.outsider.config["services"][0]["customer_hosts"]["ask"] = "/nobody"
    site.reload(site.outsider)


def test_adding_a_domain_again_does_not_disturb_its_order(site):
    first, second, _ = site.serving
    name = site.customer("eager.example.org", first)
    states = set()

    def add_again() -> bool:
        states.add(site.call(second, "POST", f"name={name}")[1]["state"])
        return "valid" in states

    until(add_again, "it is issued", 60, 0.01)
    assert states == {"pending", "valid"} and site.orders(name) == 1


def test_an_edge_that_hangs_delays_no_known_domain_and_blocks_no_new_one(site):
    first, second, third = site.serving
    known = site.customer("known.example.org", first)
    serial = site.serial(second, known)
    third.signal(signal.SIGSTOP)
    try:
        assert site.serial(first, known) == serial
        assert site.serial(second, site.customer("meanwhile.example.org", first))
    finally:
        third.signal(signal.SIGCONT)
    assert until(lambda: site.serial(third, "meanwhile.example.org"), "it catches up") and site.orders("meanwhile.example.org") == 1


class Balancer(Origin):
    """Passes each request to `edge`. Once that is gone, it repeats its answers, as an edge that is only cut off would."""

    def __init__(self, site, edge, address: str):
        super().__init__("balancer", address, site.ports.http)
        self.to, self.replies = site.address[edge.name], {}

    def _serve_one(self, peer) -> bool:
        head = peer.until(b"\r\n\r\n")
        with contextlib.suppress(ConnectionRefusedError), socket.create_connection((self.to, self._port), 30) as edge:
            edge.sendall(head[:-2] + b"Connection: close\r\n\r\n")
            self.replies[head.split()[1]] = edge.makefile("rb").read()
        peer.sock.sendall(self.replies[head.split()[1]])
        return False


def test_an_edge_orders_only_names_that_lead_to_an_edge_that_it_reaches(site):
    first, second, third = site.serving
    balancer = Balancer(site, third, f"127.{site.octet}.9.9")
    behind, direct, later = (site.customer(f"{label}.example.org", third) for label in ("behind", "direct", "later"))
    site.names.records[behind, "A"] = site.names.records[later, "A"] = [balancer.address.split(":")[0]]
    assert site.serial(first, behind)
    floating = f"127.{site.octet}.3.99"  # a gossip address never moves
    site.names.records[direct, "A"] = [floating]
    third.config["node"]["addresses"].append(floating)
    site.reload(third)
    until(lambda: all(floating in str(site.status(edge.name)["view"]) for edge in (first, second)), "the others know the address")

    third.shut_down()
    until(lambda: all(member["state"] != "alive" for edge in site.serving[:2] for member in site.status(edge.name)["view"]["members"]
                      if member["name"] == third.name), "the others know that it has left")
    for name in direct, later:
        assert site.call(first, "POST", f"name={name}")[0] == 200
        until(lambda name=name: "down or cut off" in (site.state(first, name)["problem"] or ""), "the cause is shown", 60)
        assert site.orders(name) == 0

    def served_after_takeover() -> str:
        curl(f"http://localhost/takeover?addresses={floating}", "--unix-socket", second.config["admin"]["socket"])
        return site.serial(first, direct)

    moved_address = Balancer(site, second, floating)
    until(served_after_takeover, "a name at an address that another edge claims is ordered", 60, 0.2)
    moved_address.stop()
    assert (site.orders(direct), site.orders(later)) == (1, 0)

    third.start()
    site.settle(120)
    until(lambda: site.serial(first, later), "the other is ordered", 90, 1)
    balancer.stop()


def test_a_client_of_a_starting_cluster_waits_for_the_edge_that_its_name_leads_to(tmp_path):
    site = DomainSite(tmp_path, {"eu-west": 1, "us-east": 1}, gtms=1)
    try:
        first, late = site.edges.values()
        first.config["acme"]["propagation_delay"] = "5m"  # longer than a client waits
        first.write_config()
        site.start().settle(120)
        late.shut_down()
        name = site.customer("early.example.org", late)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            serial = pool.submit(site.serial, first, name)
            until(lambda: site.names.asked, "the edge checks the name", 60)
            late.start()
            assert serial.result() and site.orders(name) == 1
    finally:
        site.stop()


def test_certificates_renew_once_without_traffic_while_they_are_allowed(tmp_path):
    site = DomainSite(tmp_path, {"eu-west": 1, "us-east": 1}, gtms=1, certificateValidityPeriod=36)
    try:
        first, second = start(site).edges.values()
        stays, leaves = site.customer("stays.example.org", first), site.customer("leaves.example.org", second)
        for edge in first, second:
            edge.config["services"][0]["customer_hosts"] = {"ask": ASK, "recheck": "1s"}
            site.reload(edge)
        old = site.serial(first, stays)
        assert old and site.serial(first, leaves)
        site.allowed.remove(leaves)
        expiry = site.state(first, stays)["expires_at"]
        until(lambda: all(site.state(edge, stays)["expires_at"] > expiry for edge in (first, second)), "it is renewed", 60)
        assert site.orders(stays) == 2
        until(lambda: site.serial(first, stays) == site.serial(second, stays) not in ("", old), "both serve the new one")
        until(lambda: "refused" in [site.state(edge, leaves)["state"] for edge in (first, second)], "the other is due", 60)
        assert site.orders(leaves) == 1
    finally:
        site.stop()


def test_new_edges_wait_for_a_restore_only_once_the_cluster_has_had_a_domain(tmp_path):
    site = DomainSite(tmp_path, REGIONS, gtms=1)
    try:
        for edge in site.edges.values():
            edge.config["acme"]["propagation_delay"] = "5m"  # longer than a client waits
            edge.write_config()
        name = site.customer("new.example.org")
        site.start()
        until(lambda: all(map(site.is_up, site.edges.values())), "the edges offer the service", 60)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            serial, = set(pool.map(lambda edge: site.serial(edge, name), site.edges.values()))
        assert serial and site.orders() == 1

        until((site.gtms["gtm-1"].folder / "identity/domains.expected").exists, "the GTM has saved that")
        for program in site.programs:
            program.kill()
        for edge in site.edges.values():
            shutil.rmtree(edge.folder / "acme")
        site.start().settle()
        with socket.create_connection((site.address["eu-west-1"], site.ports.https), 3) as sock, pytest.raises(TimeoutError):
            site.trust.wrap_socket(sock, server_hostname=name)
        assert site.orders() == 1
    finally:
        site.stop()


def test_in_a_large_region_the_client_and_the_validator_may_reach_edges_that_are_no_gateways(tmp_path):
    site = DomainSite(tmp_path, {"eu-west": 7}, gtms=1)
    try:
        visited, validated = (site.edges[name] for name in start(site).local_edges("eu-west"))
        name = site.customer("large.example.org", validated)
        serial = site.serial(visited, name)
        assert serial and {site.serial(edge, name) for edge in site.edges.values()} == {serial} and site.orders() == 1
        site.allowed.remove(name)
        assert site.call(validated, "DELETE", f"name={name}")[0] == 200
        until(lambda: not site.serial(visited, name), "the removal reaches the other one", 60, 0.5)
    finally:
        site.stop()
