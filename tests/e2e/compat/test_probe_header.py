# SPDX-License-Identifier: Apache-2.0
"""A released member's probes have no proof, so an edge knows them by their address. A released edge needs no proof."""
import http.client
import itertools

from cluster import WWW
from rescue_site import EU, US, Rescuing
from versions import CURRENT, RELEASED, stop
from wait import until

LOOPBACK, CLIENT = "127.0.0.1", "127.0.0.9"  # members connect from the first
NUMBERS = itertools.count()


def probed_site(folder, sizes: dict[str, int]) -> Rescuing:
    site = Rescuing(folder, sizes)
    gtm = site.gtms["gtm-1"].config
    gtm["cluster"]["listen"] = f"{LOOPBACK}:{site.ports.gossip}"
    gtm["dns"]["zones"][0]["steer"][0]["probe"] = {"scheme": "http", "port": site.ports.http, "path": "/probe"}
    for member in site.programs:
        member.config["cluster"]["join"] = [gtm["cluster"]["listen"]]
    for edge in site.edges.values():
        edge.config["workers"] = 1
    return site


def send_header(site: Rescuing, edge: str, source: str) -> tuple[str, bool]:
    """The region whose origin gets the request, and whether it gets the header."""
    path = f"/sent/{next(NUMBERS)}"
    connection = http.client.HTTPConnection(site.http(edge), timeout=30, source_address=(source, 0))
    connection.request("GET", path, headers={"Host": WWW, "Meridian-Probe": "1", "X-Forwarded-For": LOOPBACK})
    assert connection.getresponse().status == 200
    connection.close()
    (name, seen), = [(name, seen) for name, origin in site.origins.items() for seen in origin.requests(path)]
    return name.removesuffix("-origin-1"), seen.header("Meridian-Probe") is not None


def await_probes(site: Rescuing, region: str) -> None:
    origin = site.origins[f"{region}-origin-1"]
    before = len(origin.requests("/probe"))

    def are_honoured() -> bool:
        latest = origin.requests("/probe")[before:][-6:]
        return len(latest) == 6 and all(seen.header("Meridian-Probe") == "1" for seen in latest)

    until(are_honoured, f"{region} honours all its probes", 90)


def test_released_and_current_members_honour_each_others_probes(tmp_path):
    site = probed_site(tmp_path, {"eu-west": 1, "us-east": 1})
    gtm, old = RELEASED.assign(site.gtms["gtm-1"]), RELEASED.assign(site.edges[US])
    try:
        site.start().knows(EU, "us-east")
        await_probes(site, "eu-west")
        await_probes(site, "us-east")
        assert send_header(site, EU, CLIENT) == ("eu-west", False)

        site.ctl(EU, "drain", "edge")
        until(lambda: site.served_by("/a") == "us-east", "the edge forwards its clients", 60)
        assert send_header(site, EU, CLIENT) == ("us-east", False)
        assert send_header(site, EU, LOOPBACK) == ("eu-west", True)
        site.ctl(EU, "undrain", "edge")

        stop(gtm, old)
        CURRENT.start(gtm)
        CURRENT.start(old)
        for source in LOOPBACK, site.address[US]:
            until(lambda: send_header(site, EU, source) == ("eu-west", False), "the address has no privilege", 60)
        await_probes(site, "eu-west")
    finally:
        site.stop()


def test_an_edge_that_sees_only_its_region_honours_a_released_prober(tmp_path):
    site = probed_site(tmp_path, {"eu-west": 6})
    RELEASED.assign(site.gtms["gtm-1"])
    try:
        local, = site.start().local_edges("eu-west")
        until(lambda: send_header(site, local, LOOPBACK)[1], "a gateway has passed on the GTM's address", 60)
        assert not send_header(site, local, CLIENT)[1]
    finally:
        site.stop()


def test_a_client_at_a_released_members_address_is_rate_limited(tmp_path):
    site = probed_site(tmp_path, {"eu-west": 1})
    RELEASED.assign(site.gtms["gtm-1"])
    edge = site.edges[EU].config
    edge["guards"] = [{"name": "slow", "limits": [{"name": "path", "key": "$path", "rate": "1/m", "burst": 1}]}]
    edge["services"][0]["guards"] = ["slow"]
    try:
        site.start()
        until(lambda: send_header(site, EU, LOOPBACK)[1], "the edge knows the GTM's address", 60)
        assert [site.ask("/limited", Meridian_Probe="1").status for _ in range(3)] == [200, 200, 429]
    finally:
        site.stop()
