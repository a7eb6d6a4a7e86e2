# SPDX-License-Identifier: Apache-2.0
"""Edges hide failures from clients by forwarding, but not from a GTM that missed their start."""
from error_site import EU, Clients, Site
from origin import plain
from stall import stalled
from wait import until


def test_a_gtm_that_saw_no_failure_moves_its_clients_too(tmp_path):
    site = Site(tmp_path, {"shop": {}}, gtms=2, rescue=True)
    for gtm in site.gtms.values():
        gtm.config["steering"]["errors"] = {"hold": "1h"}  # no return shows the failures again
        gtm.config.setdefault("process", {})["core_dumps"] = True

    def regions_at(gtm_index: int) -> set[str]:
        return {site.region_of(site.resolve("shop", network)[0]) for network in range(gtm_index, 16, 2)}

    try:
        site.start()
        until(lambda: regions_at(0) == regions_at(1) == {EU}, "both GTMs answer with the nearest region", 120)
        with Clients(site, "shop", region=EU) as clients:
            clients.wait_for_successes(16)
            with stalled(site.gtms["gtm-2"]):
                site.origin(EU, "shop").answers["/"] = plain("broken\n", "500 Internal Server Error")
                until(lambda: EU not in regions_at(0), "gtm-1 moves its clients", 120)
                clients.wait_for_successes(80)
            until(lambda: site.sees_all("gtm-2") and site.standing("shop", gtm="gtm-2").get("errors", {}).get("state") == "limited",
                  "gtm-2 limits the region", 60)
            until(lambda: EU not in regions_at(1), "gtm-2 moves its clients")
            site.gtms["gtm-1"].stop()
            clients.wait_for_successes(40)
            assert EU not in regions_at(1), "gtm-2 has the edges' own reports"
    finally:
        site.stop()
