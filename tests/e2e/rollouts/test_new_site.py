# SPDX-License-Identifier: Apache-2.0
"""One rollout adds ACME, an HTTPS listener, a steered name and a probe, although the certificate comes afterwards."""
import pytest

from acme_site import AcmeCluster
from clients import admin_get
from cluster import WWW, ZONE_NAME
from managed_cluster import ManagedCluster
from ports import free_port
from wait import until

SHOP = f"shop.{ZONE_NAME}"


class Site(ManagedCluster):
    start_authority, _run = AcmeCluster.start_authority, AcmeCluster._run

    def _start_resolver(self) -> str:
        return self.dns("gtm-1")


@pytest.fixture
def site(tmp_path):
    site = Site(tmp_path)
    site.others, site.roots, site.ca_port = {}, tmp_path / "roots.pem", free_port()
    try:
        site.add_region("eu-west", 1)
        site.add_gtm("gtm-1")
        yield site
    finally:
        site.stop()
        for process in site.others.values():
            process.kill()
            process.wait()


def test_one_rollout_adds_a_site_with_acme_and_a_probe(site):
    edge, names = site.files["edge.yaml"], site.files["gtm.yaml"]["dns"]["zones"][0]["steer"]
    https = edge["listeners"].pop()
    site.deploy().start_authority()

    site.files["roots.pem"], site.files["ca.pem"] = site.roots.read_text(), site.authority.ca.read_text()
    edge["acme"] = {"directory": f"https://localhost:{site.ca_port}/dir", "directory_ca": "ca.pem", "roots": "roots.pem",
                    "agree_to_terms": True, "propagation_delay": "1s", "retry": "1s",
                    "certificates": [{"name": "all", "hosts": [WWW, SHOP]}]}
    edge["listeners"].append({**https, "tls": {"certificates": [{"acme": "all"}]}})
    edge["services"].append({**edge["services"][0], "name": "shop", "hosts": [SHOP]})
    probe = {"port": site.ports.https, "path": "/health", "ca": "roots.pem", "timeout": "5s"}
    names[0]["probe"] = probe
    names.append({"name": SHOP, "service": "shop", "policy": "failover", "probe": probe})
    site.apply("--stage-wait", "5s")
    assert "steer.fail_open" not in site.gtms["gtm-1"].log().partition("rollout.loaded revision=2")[2]

    def probed() -> set[str]:
        lines = admin_get(site.admin("eu-west-1"), "/metrics").splitlines()
        return {line.split('"')[1] for line in lines
                if line.startswith("meridian_edge_probe_requests_total") and "2xx" in line and not line.endswith(" 0")}

    until(lambda: probed() == {"web", "shop"}, "the certificate is issued, and the probes pass", 120, 0.5)
