# SPDX-License-Identifier: Apache-2.0
"""Where clients are sent by each policy and override, as dig sees it from their networks."""
import collections

import pytest

from clients import curl, dig, metric
from name_site import ZONE, NameSite
from program import ROOT, NotReady

REGIONS = [
    {"name": "eu", "location": {"latitude": 53.35, "longitude": -6.26}, "static_addresses": ["203.0.113.1", "2001:db8::1"]},
    {"name": "us", "location": {"latitude": 38.95, "longitude": -77.45}, "static_addresses": ["203.0.113.2"]},
]
EU, US = "203.0.113.1", "203.0.113.2"
DUBLIN, VIRGINIA, TOKYO = "193.1.0.0/24", "128.8.0.0/24", "133.11.0.0/24"


def _site(folder, *steer: dict) -> NameSite:
    site = NameSite(folder)
    site.gtm.config["regions"] = REGIONS
    site.gtm.config["geography"] = {"database": str(ROOT / "deploy/geo/country.mmdb")}
    site.gtm.config["dns"]["zones"][0]["steer"] = [{"service": "web", **entry} for entry in steer]
    site.gtm.write_config()
    return site


def test_each_policy(tmp_path):
    with _site(tmp_path, {"name": ZONE}, {"name": f"first.{ZONE}", "policy": "failover", "regions": ["us", "eu"]},
               {"name": f"all.{ZONE}", "policy": "all", "answers": 8},
               {"name": f"split.{ZONE}", "policy": "weighted", "weights": {"eu": 1, "us": 3}}) as site:
        def ask(name: str, subnet: str, rdtype: str = "A"):
            return dig(site.server, name, rdtype, subnet=subnet)

        assert ask(ZONE, DUBLIN).addresses == [EU], "the zone's own name is steered, too"
        assert ask(ZONE, VIRGINIA).addresses == [US]
        assert "SOA" in dig(site.server, ZONE, "SOA").text
        assert ask(f"first.{ZONE}", DUBLIN).addresses == [US]
        assert ask(f"first.{ZONE}", DUBLIN, "AAAA").addresses == [], "us is up, and has no IPv6"
        assert sorted(ask(f"all.{ZONE}", DUBLIN).addresses) == [EU, US]
        shares = collections.Counter(ask(f"split.{ZONE}", f"193.1.{i}.0/24").addresses[0] for i in range(80))
        assert 45 <= shares[US] <= 75 and shares[EU] == 80 - shares[US]
        assert ask(f"split.{ZONE}", DUBLIN).scope == 24
        text = curl(f"http://{site.admin}/metrics").body
        assert metric(site.admin, "meridian_gtm_region_chosen_total") == 86 and 'chosen_total{region="us"} ' in text
        assert f'meridian_gtm_type_queries_total{{type="SOA"}} 1\n' in text
        assert f'meridian_gtm_zone_queries_total{{zone="{ZONE}."}} ' in text


def test_overrides_in_their_order(tmp_path):
    overrides = [{"clients": ["193.1.7.0/24"], "regions": ["eu"]}, {"countries": ["IE"], "regions": ["us"]},
                 {"continents": ["AS"], "regions": ["eu"]}]
    with _site(tmp_path, {"name": f"www2.{ZONE}", "overrides": overrides}) as site:
        answers = {subnet: dig(site.server, f"www2.{ZONE}", subnet=subnet).addresses
                   for subnet in (DUBLIN, "193.1.7.0/24", TOKYO, VIRGINIA)}
        assert answers == {DUBLIN: [US], "193.1.7.0/24": [EU], TOKYO: [EU], VIRGINIA: [US]}


def test_an_https_record_has_the_addresses_that_a_client_would_get(tmp_path):
    with _site(tmp_path, {"name": f"www2.{ZONE}", "https": {"alpn": ["h2"], "port": 8443}}, {"name": f"plain.{ZONE}"}) as site:
        text = dig(site.server, f"www2.{ZONE}", "HTTPS", subnet=DUBLIN).text
        assert f'1 . alpn="h2" port=8443 ipv4hint={EU} ipv6hint=2001:db8::1' in text, text
        assert f"ipv4hint={US}\n" in dig(site.server, f"www2.{ZONE}", "HTTPS", subnet=VIRGINIA).text
        assert "HTTPS\t1" not in dig(site.server, f"plain.{ZONE}", "HTTPS").text


@pytest.mark.parametrize("steer, complaint", [
    ({"policy": "weighted"}, "`policy: weighted` needs `weights`"),
    ({"regions": ["mars"]}, 'no region "mars" in `regions`'),
    ({"overrides": [{"regions": ["eu"]}]}, "matches no client: add `clients`, `countries` or `continents`"),
    ({"overrides": [{"continents": ["EUROPE"], "regions": ["eu"]}]}, 'found "EUROPE"'),
])
def test_what_makes_no_sense_is_refused(tmp_path, steer, complaint):
    with pytest.raises(NotReady, match=complaint), _site(tmp_path, {"name": f"x.{ZONE}", **steer}):
        pass
