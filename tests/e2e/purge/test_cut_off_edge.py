# SPDX-License-Identifier: Apache-2.0
"""With default settings, an edge that hears no other member revalidates its cache."""
import signal

import pytest

from origin import plain
from share_site import Sharing
from wait import until

EDGE = "eu-west-1"


@pytest.mark.parametrize("sizes", [{"eu-west": 2}, {"eu-west": 1, "us-east": 1}], ids=["one region", "two regions"])
def test_it_revalidates_and_survives_a_failed_origin(tmp_path, sizes):
    site = Sharing(tmp_path, sizes, cache={})
    try:
        site.start().settle()
        changed, failing = paths = [site.publish("old", Cache_Control="max-age=3600, " + more)
                                    for more in ("stale-while-revalidate=3600", "must-revalidate")]
        assert [site.get(EDGE, path).body for path in paths] == [b"old", b"old"]
        site.publish("new", changed)
        site.serve(plain("down", "503 Service Unavailable"), failing)
        for member in site.programs:
            if member.name != EDGE:
                member.signal(signal.SIGSTOP)
        until(lambda: site.edges[EDGE].says("why=isolated"), "the edge counts as cut off", 60)
        site.status(EDGE)  # the control thread answers after it has marked the cache
        assert [site.get(EDGE, path).body for path in paths] == [b"new", b"old"]
        assert site.fetches(failing) > 1
    finally:
        site.stop()
