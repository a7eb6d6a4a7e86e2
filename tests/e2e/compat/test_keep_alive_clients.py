# SPDX-License-Identifier: Apache-2.0
"""Connections follow DNS in a cluster whose other GTM and other region run an older release."""
from cluster import CLIENTS, Cluster
from keep_alive import Client, Crowd, short_ttl
from versions import RELEASED
from wait import until


def test_a_current_edge_follows_dns_among_older_members(tmp_path):
    site = Cluster(tmp_path)
    site.add_region("eu-west", 1)
    site.add_region("us-east", 1)
    older = [RELEASED.assign(site.add_gtm("gtm-1")), RELEASED.assign(site.edges["us-east-1"])]
    site.add_gtm("gtm-2")
    try:
        short_ttl(site).start().settle()
        with Crowd([Client(site, "127.0.0.1", CLIENTS["eu-west"]) for _ in range(5)]) as crowd:
            site.ctl("gtm-1", "drain", "region", "eu-west", "--ramp", "0s")
            until(lambda: all(client.address == site.address["us-east-1"] for client in crowd.clients),
                  "all have left", 60)
        assert not crowd.failures()
        for member in older:
            assert site.sees_all(member.name)
            assert "warn cluster." not in member.log()
    finally:
        site.stop()
