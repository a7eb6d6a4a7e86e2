# SPDX-License-Identifier: Apache-2.0
"""After SIGTERM, an edge serves until resolvers no longer have its address."""
import signal
import time

import pytest

from share_site import Sharing
from wait import until

EDGE, TTL_S = "eu-west-1", 3


@pytest.fixture
def site(tmp_path):
    site = Sharing(tmp_path, {"eu-west": 1, "us-east": 1}, cache={})
    site.edges[EDGE].config["timeouts"]["drain_notice"] = "10ms"
    site.gtms["gtm-1"].config["dns"]["zones"][0]["steer"][0]["ttl"] = f"{TTL_S}s"
    try:
        yield site.start().settle()
    finally:
        site.stop()


def test_it_serves_for_the_ttl(site):
    edge, began_s = site.edges[EDGE], time.monotonic()
    edge.signal(signal.SIGTERM)
    until(lambda: edge.says("to=DRAINING"), "the notice ends")
    assert time.monotonic() - began_s > TTL_S and f"ttl_s={TTL_S}" in edge.log()
    assert edge.wait() == 0


def test_it_does_not_wait_without_a_gtm(site):
    for name, gtm in site.gtms.items():
        assert gtm.stop() == 0
        until(lambda: any((member["name"], member["state"]) == (name, "left")
                          for member in site.status(EDGE)["view"]["members"]), "the GTM has left")
    assert site.edges[EDGE].stop(25) == 0  # an unknown TTL counts as 30 s
