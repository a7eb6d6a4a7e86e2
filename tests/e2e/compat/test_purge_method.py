# SPDX-License-Identifier: Apache-2.0
"""A released edge applies the purge of a PURGE request that a current edge has received."""
from clients import curl
from cluster import WWW
from share_site import Sharing
from versions import RELEASED
from wait import until

NEW, OLD = "eu-west-1", "us-east-1"


def test_a_released_edge_applies_it(tmp_path):
    site = Sharing(tmp_path, {"eu-west": 1, "us-east": 1}, cache={})
    RELEASED.assign(site.edges[OLD])
    site.edges[NEW].config["purge"] = {"allow": ["127.0.0.0/8"]}
    try:
        site.start().settle()
        for method, ending in (("exact", "A*"), ("regex", ".*")):
            path = site.publish("old", f"/{method}/A*")
            assert site.get(OLD, path).body == b"old"
            site.publish("new", path)
            assert curl(f"http://{site.http(NEW)}/{method}/{ending}", "-X", "PURGE", "-H", f"Host: {WWW}", "-H",
                        f"X-Purge-Method: {method}").status == 200
            until(lambda: site.get(OLD, path).body == b"new", "the released edge has purged")
    finally:
        site.stop()
