# SPDX-License-Identifier: Apache-2.0
"""A GTM of either version steers by the error reports of edges of both versions."""
import contextlib

from clients import admin_get
from error_site import AP, EU, US, Clients, Site
from origin import plain
from versions import each_direction
from wait import until

# For each service: the region that fails, and the only other region that has requests.
FAULTS = {"alike": (EU, US), "mixed": (EU, AP), "reverse": (AP, EU)}


@each_direction
def test_a_gtm_moves_clients_on_reports_of_the_other_version(tmp_path, one, other):
    site = Site(tmp_path, dict.fromkeys([*FAULTS, "everywhere"], {"stall_timeout": "0s"}))
    for member in site.programs:
        (other if member.name.startswith((EU, US)) else one).assign(member)
    for edge in site.edges.values():
        edge.config["workers"] = 1
    for service, region in [(service, regions[0]) for service, regions in FAULTS.items()] + [
            ("everywhere", region) for region in (EU, US, AP)]:
        site.origin(region, service).answers["/"] = plain("broken\n", "500 Internal Server Error")
    with contextlib.ExitStack() as stack:
        stack.callback(site.stop)
        site.start()
        for service, regions in (FAULTS | {"everywhere": (EU, US, AP)}).items():
            for region in regions:
                stack.enter_context(Clients(site, service, region=region, rps=5))
        for service, (region, _) in FAULTS.items():
            until(lambda: site.state(service, region) == "limited", f"clients of {service} leave {region}", 120, 0.5)
        until(lambda: all(site.state("everywhere", region) == "no-better-region" for region in (EU, US, AP)),
              "no region is better", 120, 0.5)
        for member in site.programs:
            assert 'meridian_cluster_rejected_total{reason="content"} 0\n' in admin_get(site.admin(member.name), "/metrics")
