# SPDX-License-Identifier: Apache-2.0
"""Drains and origin offload in a region whose edges do not all see the GTM."""
from cache_origin import ok
from drain_site import Site, add_shield, shows_offload
from wait import until


def test_a_large_region(tmp_path):
    site = Site(tmp_path, 7)
    edges = [edge.name for edge in site.edges_of("eu-west")]
    add_shield(site)
    try:
        site.start()
        local = until(lambda: [edge for edge in edges[1:] if site.status(edge)["view"]["regional"]], "an edge is local", 120)[0]
        until(lambda: shows_offload(site, "eu-west", local), "the overview shows peer hits", 60, 0.2)
        pages = {edge: site.knows(edge, "us-east").cached(edge=edge) for edge in edges}
        with site.drained("region"):
            for edge, page in pages.items():
                site.uses("us-east", edge)
                assert site.ask(page, edge).body == b"near"
                site.near.answers[page] = ok("fixed")
            site.order("drain", "region", "--bad-content")
            for edge, page in pages.items():
                site.shows(page, b"far", edge)
        for edge, page in pages.items():
            site.shows(page, b"fixed", edge)
    finally:
        site.stop()
