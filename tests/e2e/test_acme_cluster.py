# SPDX-License-Identifier: Apache-2.0
"""Certificates by ACME in three regions, one of them large enough to have a ward."""
import json
import signal

import pytest

from acme_site import AcmeCluster, host_of
from clients import curl, dig
from cluster import PLACES, WWW, ZONE_NAME
from program import now_s
from wait import until

WILD = {"name": "wild", "hosts": [ZONE_NAME, f"*.{ZONE_NAME}"], "challenge": "dns-01"}
FAILING = 'meridian_acme_failing{name="mail"}'


def texts(cluster, gtm: str) -> int:
    return len(dig(cluster.dns(gtm), f"_acme-challenge.{ZONE_NAME}", "TXT").text.split('"')) // 2


class TestTogether:
    @pytest.fixture(scope="class")
    def cluster(self, tmp_path_factory):
        cluster = AcmeCluster(tmp_path_factory.mktemp("acme"), {"eu-west": 6, "us-east": 1, "ap-southeast": 1})
        try:
            cluster.start().start_authority()
            cluster.ward = cluster.edges[cluster.local_edges("eu-west")[0]]
            yield cluster
            for program in cluster.programs:
                program.signal(signal.SIGTERM)
            assert not [program.log()[-3000:] for program in cluster.programs if program.wait(120)]
        finally:
            cluster.stop()

    def test_a_wildcard_in_a_signed_zone_reaches_all_who_serve_it_also_who_comes_late(self, cluster):
        *edges, late = cluster.edges.values()
        began = now_s()
        for edge in edges:
            cluster.want(edge, WILD)
        cluster.shared(edges, WWW)
        n_orders = sum(edge.log().count("acme.issued") for edge in edges)
        print(f"dns-01: at {len(edges)} edges after {now_s() - began:.1f} s, by {n_orders} order")
        assert n_orders < len(edges) - 1  # one, but for stalls that are longer than `propagation_delay`
        for gtm in cluster.gtms.values():
            assert gtm.says("acme.answered")
            until(lambda: texts(cluster, gtm.name) == 1, "the challenges are gone")
        assert not (late.folder / "acme").exists()

        late.kill()
        cluster.want(late, WILD, propagation_delay="5m").start()
        serial = cluster.shared([*edges, late], WWW)
        assert late.says("acme.received") and not late.says("acme.ordering")
        print(until(lambda: "7/7" in (shown := cluster.ctl("gtm-1", "certificates")) and shown, "all but the ward are counted"))

        old = late.process  # who has taken over from it gets the next one
        late.start()
        assert old.wait(120) == 0
        until(lambda: cluster.ctl("gtm-1", "certificates", "renew", "wild", "--at", "us-east-1"), "an operator orders")
        cluster.shared([*edges, late], WWW, but=serial)

    def test_the_authority_may_come_to_any_edge_also_to_a_ward_of_another_region(self, cluster):
        edges, far = list(cluster.edges.values()), cluster.edges["us-east-1"]
        each = {"name": "each", "hosts": [WWW, *map(host_of, cluster.edges)]}
        for edge in edges:
            edge.config["services"][0]["https_only"] = True
            cluster.want(edge, each)
        serial = cluster.shared(edges, host_of(cluster.ward.name))
        until(lambda: cluster.ctl(far.name, "certificates", "renew", "each"), "an edge that the ward does not know orders")
        cluster.shared(edges, WWW, but=serial)
        until(lambda: "only gateways order certificates" in cluster.ctl(cluster.ward.name, "certificates", "renew", "each", status=1), "a ward says no")

    def test_a_key_is_for_no_other_region_and_for_no_operator(self, cluster):
        shop = {"name": "shop", "hosts": [f"shop.{ZONE_NAME}"], "challenge": "dns-01"}
        owners, thief = cluster.edges_of("eu-west"), cluster.edges["us-east-1"]
        for edge in owners:
            cluster.want(edge, {**shop, "regions": ["eu-west"]})
        cluster.shared(owners, f"shop.{ZONE_NAME}")
        cluster.want(thief, shop)
        until(lambda: any(edge.says("acme.withheld name=shop from=us-east-1") for edge in owners), "he is refused the key")
        until(lambda: thief.says(f"refuses the challenge for shop.{ZONE_NAME}") or not cluster.ctl(thief.name, "certificates", "renew", "shop"),
              "the GTMs do not help him to order one himself", 120, 1)
        assert not (thief.folder / "acme/shop.pem").exists()

        one, other = [edge for edge in owners if edge is not cluster.ward][:2]
        page = f"http://localhost/certificates/sealed?id={int(json.loads((one.folder / 'acme/shop.json').read_text())['id'], 16)}"
        for door, at in ((one.name, ""), (other.name, f"&at={one.name}"), ("gtm-1", f"&at={one.name}")):
            until(lambda: curl(page + at, "-X", "POST", "--unix-socket", str(cluster.folder / door / "admin.sock")).status == 403,
                  f"it is forbidden through {door}")

    def test_a_name_that_gtms_do_not_allow_fails_for_all_to_see_and_the_turn_passes_on(self, cluster):
        edges = [cluster.edges["us-east-1"], cluster.edges["ap-southeast-1"]]
        for edge in edges:
            cluster.want(edge, {"name": "mail", "hosts": [f"mail.{ZONE_NAME}"], "challenge": "dns-01"})
        for edge in edges:
            until(lambda: cluster.metric(edge.name, 'meridian_acme_failures_total{name="mail"}'), f"{edge.name} has tried", 120)
        assert [cluster.metric(edge.name, FAILING) for edge in edges] == [1, 1]
        print(until(lambda: "allow it in dns.zones[].acme" in (shown := cluster.ctl("us-east-1", "certificates", status=2)) and shown, "it says why"))
        for gtm in cluster.gtms.values():
            gtm.config["dns"]["zones"][0]["acme"][0]["hosts"].append(f"mail.{ZONE_NAME}")
            gtm.write_config()
            gtm.signal(signal.SIGHUP)
        cluster.shared(edges, f"mail.{ZONE_NAME}")
        until(lambda: not any(cluster.metric(edge.name, FAILING) for edge in edges), "it is over")


@pytest.fixture
def cluster(tmp_path):
    cluster = AcmeCluster(tmp_path, dict.fromkeys(PLACES, 1))
    yield cluster
    cluster.stop()


def test_who_orders_dies_another_takes_over_and_renews_in_time(cluster):
    cluster.start().settle().start_authority(life_s=20)
    edges = list(cluster.edges.values())
    cluster.others["pebble"].send_signal(signal.SIGSTOP)
    for edge in edges:
        cluster.want(edge, WILD)
    first = until(lambda: [edge for edge in edges if edge.says("acme.ordering")], "one orders")[0]
    first.kill()
    began = now_s()
    cluster.others["pebble"].send_signal(signal.SIGCONT)
    serial = cluster.shared([edge for edge in edges if edge is not first], WWW)
    print(f"a certificate {now_s() - began:.1f} s after the death of who ordered")
    first.start()
    cluster.shared(edges, WWW, but=serial)
    print(f"renewed after {now_s() - began:.1f} s; {sum(edge.log().count('acme.issued') for edge in edges)} orders in all")
