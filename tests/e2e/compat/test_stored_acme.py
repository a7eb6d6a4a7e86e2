# SPDX-License-Identifier: Apache-2.0
"""The current edge opens the ACME state of a released edge: certificate, account key and the delay after a failure."""
import re

import pytest

from acme_site import AcmeCluster, host_of
from cluster import ZONE_NAME
from versions import CURRENT, RELEASED, only_previous_release, stop
from wait import until

HOST = host_of("eu-west-1")
# No edge listens at the address of ns1, so orders for it fail.
CERTIFICATES = [{"name": "web", "hosts": [HOST]}, {"name": "failing", "hosts": [f"ns1.{ZONE_NAME}"]}]


@pytest.fixture
def cluster(tmp_path):
    cluster = AcmeCluster(tmp_path, {"eu-west": 2}, gtms=1)
    try:
        RELEASED.start(cluster.gtms["gtm-1"])
        cluster.start_authority()
        yield cluster
    finally:
        cluster.stop()


def totals(cluster) -> tuple[int, int]:
    """The numbers of accounts and orders at the CA."""
    log = (cluster.folder / "pebble.log").read_text()
    return tuple(int(re.findall(rf"There are now (\d+) {kind}", log)[-1]) for kind in ("accounts", "orders"))


def test_certificate_account_and_retry_delay_are_kept(cluster):
    edge = cluster.edges["eu-west-1"]
    del edge.config["cluster"]
    RELEASED.start(cluster.want(edge, *CERTIFICATES, retry="1h", propagation_delay="100ms"))
    serial = cluster.shared([edge], HOST)
    until(lambda: (row := cluster.standing(edge, "failing"))["failures"] and not row["ordering"], "an order fails", 120)
    before = cluster.standing(edge, "failing")
    accounts, orders = totals(cluster)
    stop(edge)

    CURRENT.start(edge)
    assert cluster.serial(edge, HOST) == serial
    for key in ("failures", "problem", "next_order_at"):
        assert cluster.standing(edge, "failing")[key] == before[key], key
    CURRENT.ctl(edge, "certificates", "renew", "web")
    cluster.shared([edge], HOST, but=serial)
    assert totals(cluster) == (accounts, orders + 1), "only the renewal is ordered, with the same account"


@only_previous_release
def test_certificates_travel_both_ways_and_a_released_edge_stores_the_account(cluster):
    edges = old, new = list(cluster.edges.values())
    RELEASED.start(cluster.want(old, CERTIFICATES[0]))
    serial = cluster.shared([old], HOST)
    CURRENT.start(cluster.want(new, CERTIFICATES[0]))
    assert cluster.shared(edges, HOST) == serial
    CURRENT.ctl(new, "certificates", "renew", "web")
    cluster.shared(edges, HOST, but=serial)
    assert (new.folder / "acme/account.key").read_text() in (old.folder / "acme/web.pem").read_text()
