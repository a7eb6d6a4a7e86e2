# SPDX-License-Identifier: Apache-2.0
"""The shared cache together with rolling restarts, error steering and the packaged configuration."""
import itertools
import subprocess

from cache_origin import ok
from error_site import EU, US, Clients, Site
from origin import plain
from packaged import EDGES, Packaged
from test_share_fill import check_rolling_restarts
from wait import until

NUMBERS = itertools.count()


def test_hot_objects_survive_a_rolling_upgrade_and_restart_of_four_edges(tmp_path):
    check_rolling_restarts(tmp_path, 4)


def test_error_steering_blames_a_broken_shield_and_not_its_clients_region(tmp_path):
    route = {"proxy": "shop", "cache": {"store": "main", "shield": US}}
    site = Site(tmp_path, {"shop": {"routes": [route]}}, rescue=True)
    for edge in site.edges.values():
        edge.config["stores"] = [{"name": "main", "memory": "16MiB"}]
    for page in "abcdefg":
        site.origin(EU, "shop").answers[f"/{page}"] = ok()
        site.origin(US, "shop").answers[f"/{page}"] = plain("", "500 Error")
    try:
        with Clients(site.start(), "shop", [f"/{page}?{n}" for n in range(500) for page in "abcdefg"], region=EU) as clients:
            until(lambda: site.state("shop", US) == "limited", "clients leave the shield's region", 120, 0.5)
        assert site.state("shop", EU) is None and {result.status for result in clients.results} == {200}
    finally:
        site.stop()


class PackagedShield(Packaged):
    def add(self, name, region, role, address, changes):
        cache = 'cache: {store: main, shield: us-east, valid: {"200": 1h}}'  # the demo origin sends no lifetime
        return super().add(name, region, role, address, changes | {"cache: {store: main}": cache})


def test_the_packaged_configuration_can_use_a_shield():
    def responses(paths: str) -> str:
        return subprocess.check_output([*site.members["gtm-1"].prefix, "curl", "-si", "--noproxy", "*", "-H", "Host: api.example.com",
                                        *(f"http://{address}/{paths}" for address in EDGES.values())], text=True, timeout=120)

    with PackagedShield() as site:
        until(lambda: responses(f"ready{next(NUMBERS)}").count("region=us-east") == 3, "all edges use the shield", 90, 0.5)
        text = responses("[1-200]")
        assert (text.count("region=us-east"), text.count("Cache-Status: meridian; fwd=")) == (600, 200)
