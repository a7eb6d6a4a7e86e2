# SPDX-License-Identifier: Apache-2.0
"""An endpoint's drain reaches the current GTMs. An older GTM is named, and keeps working."""
from clients import dig
from cluster import ZONE_NAME
from versions import CURRENT, RELEASED, ReleasedCluster
from wait import until


def test_an_older_gtm_is_named_and_ignores_the_drain(tmp_path):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1}, gtms=3)
    old, first, second = cluster.gtms.values()
    name, addresses = f"lb.{ZONE_NAME}", ["127.1.0.1", "127.1.0.2"]
    try:
        for gtm in cluster.gtms.values():
            gtm.config["regions"].append({**gtm.config["regions"][0], "name": "lb", "static_addresses": addresses})
            gtm.config["dns"]["zones"][0]["steer"].append({"name": name, "service": "lb", "regions": ["lb"], "answers": 2})
        CURRENT.assign(first)
        CURRENT.assign(second)
        cluster.start()
        until(lambda: all(cluster.sees_all(gtm) for gtm in cluster.gtms), "the GTMs know each other", 60)
        assert "cannot drain endpoints" in CURRENT.ctl(old, "drain", "endpoint", addresses[0], status=1)
        assert f"{old.name} runs release" in CURRENT.ctl(first, "drain", "endpoint", addresses[0], status=1)
        until(lambda: dig(cluster.dns(second.name), name).addresses == addresses[1:], "the drain spreads")
        CURRENT.ctl(first, "override", "eu-west", "up")
        until(lambda: [each["region"] for each in RELEASED.json(old, "override")["overrides"]] == ["eu-west"],
              "the older GTM reads the record")
        assert sorted(dig(cluster.dns(old.name), name).addresses) == addresses
        first.stop()
        RELEASED.start(first)
        assert [each["region"] for each in RELEASED.json(first, "override")["overrides"]] == ["eu-west"]
        CURRENT.ctl(second, "undrain", "endpoint", addresses[0])
        until(lambda: sorted(dig(cluster.dns(second.name), name).addresses) == addresses, "the drain ends")
    finally:
        cluster.stop()
