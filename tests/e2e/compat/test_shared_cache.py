# SPDX-License-Identifier: Apache-2.0
"""Released and current edges share a cache, although only current ones send and check the scope of a response."""
import pytest

from cache_origin import ok
from owner_site import Owning
from share_site import Sharing
from test_purge_upgrade import Site, finish
from versions import RELEASED, stop

EU, NEW, OLD, SHIELD = "eu-west-1", "us-east-1", "us-east-2", "us-east"


def test_both_versions_own_keys(tmp_path):
    site = Owning(tmp_path, {"eu-west": 1, SHIELD: 2}, {"shield": SHIELD})
    RELEASED.assign(site.gtms["gtm-1"])
    RELEASED.assign(site.edges[OLD])
    try:
        site.start().settle()
        site.spread(EU, [NEW, OLD])
        stop(site.edges[EU])
        RELEASED.start(site.edges[EU])
        site.spread(EU, [NEW, OLD])
    finally:
        site.stop()


@pytest.mark.parametrize("old", [EU, NEW], ids=["asker", "owner"])
def test_a_range_is_correct_between_releases(tmp_path, old):
    site, data = Sharing(tmp_path, {"eu-west": 1, SHIELD: 1}, {"shield": SHIELD}), bytes(range(251)) * 12000
    RELEASED.assign(site.edges[old])
    try:
        site.start().shares()
        path = site.serve(ok(data, Accept_Ranges="bytes"))
        assert site.get(NEW, path).body == data
        site.serve(ok(data[-99:], "206 Partial Content", Content_Range=f"bytes {len(data) - 99}-{len(data) - 1}/{len(data)}"), path)
        got = site.get(EU, path, Range="bytes=-99")
        assert (got.status, got.body) == (206, data[-99:])
        assert site.get(EU, path).body == data
    finally:
        site.stop()


def test_the_old_process_of_a_downgrade_serves_no_purged_response(tmp_path):
    site = Site(tmp_path, cache={})
    try:
        site.start()
        path = site.outdated()
        client = site.begin(path)
        RELEASED.start(site.edge)
        site.purge(path)
        assert finish(client) == b"new"
    finally:
        site.stop()
