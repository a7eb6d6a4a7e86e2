# SPDX-License-Identifier: Apache-2.0
"""The stores of sharing edges add up, and hot objects still get local copies."""
import contextlib
import http.client
import random

import pytest

from cache_origin import ok
from cluster import WWW
from share_site import Sharing
from wait import until

FOUR, ALONE = [f"eu-west-{number}" for number in range(1, 5)], "us-east-1"


def replay(site, edges, trace, rng):
    """Returns the number of origin requests."""
    before = sum("/object/" in seen.line for origin in site.origins.values() for seen in list(origin.seen))
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(contextlib.closing(http.client.HTTPConnection(site.http(edge), timeout=30)))
                   for edge in edges]
        for path in trace:
            client = rng.choice(clients)
            client.request("GET", path, headers={"Host": WWW})
            assert len(client.getresponse().read()) == 4000
    return sum("/object/" in seen.line for origin in site.origins.values() for seen in list(origin.seen)) - before


@pytest.mark.parametrize("exponent, n_objects", [(0.7, 2000), (1.1, 10000)])
def test_four_edges_match_one_with_four_times_the_memory(tmp_path, exponent, n_objects):
    site, rng = Sharing(tmp_path, {"eu-west": 4, "us-east": 1}, memory="1MiB"), random.Random(101)
    site.edges[ALONE].config["stores"][0]["memory"] = "4MiB"
    try:
        site.start().shares()
        response = ok("x" * 4000, Cache_Control="max-age=3600")
        paths = [site.serve(response) for _ in range(n_objects)]
        trace = rng.choices(paths, [rank ** -exponent for rank in range(1, n_objects + 1)], k=12000)
        shared, alone = replay(site, FOUR, trace, rng), replay(site, [ALONE], trace, rng)
        print(f"origin requests: {shared} shared, {alone} alone")
        assert len(set(trace)) < alone and shared <= 1.1 * alone

        # The caches are full. Hot objects now take a fifth of each, among objects that are requested once.
        hot = [site.serve(response) for _ in range(50)]
        replay(site, FOUR, [rng.choice(hot) if rng.random() < 0.7 else site.serve(response) for _ in range(4000)], rng)
        assert sum(site.get(edge, path).cache == "hit" for edge in FOUR for path in hot) >= 0.9 * len(FOUR) * len(hot)
        before = site.fetches(*hot)
        for edge in FOUR:
            site.edges[edge].stop()
            site.edges[edge].start()
            site.shares()
            replay(site, [edge], hot, rng)
        print(f"hot objects fetched again: {site.fetches(*hot) - before}")
        assert site.fetches(*hot) - before <= 0.1 * len(hot)
    finally:
        site.stop()


def test_only_large_hot_copies_are_written_to_disk_except_outside_the_shield(tmp_path):
    site = Sharing(tmp_path, {"eu-west": 2, "us-east": 1}, {"shield": "eu-west"}, memory="4MiB", disk="64MiB")
    asker, owner = FOUR[:2]

    def is_stored(edge, path):
        return site.get(edge, path, Cache_Control="only-if-cached").status == 200

    try:
        site.start().shares()
        small, cold, hot = (site.owned_by(owner, asker, "x" * size, ETag='"1"') for size in (1000, 500_000, 500_000))
        until(lambda: site.get(asker, hot).cache == "hit", "the hot object has a local copy")
        site.get(ALONE, small)
        for edge in (asker, ALONE):
            site.edges[edge].stop()
            site.edges[edge].start()
        until(lambda: is_stored(asker, hot) and is_stored(ALONE, small), "the disks are read")
        assert not is_stored(asker, small) and not is_stored(asker, cold)
    finally:
        site.stop()
