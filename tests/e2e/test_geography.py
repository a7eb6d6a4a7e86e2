# SPDX-License-Identifier: Apache-2.0
"""Whatever happens to the geography database, clients keep their places."""
import signal

from cluster import BUNDLED_DATABASE, CLIENTS, WWW
from program import run_tool
from wait import until


def test_a_stale_database_is_warned_of_and_a_broken_one_changes_nothing(empty_cluster):
    cluster = empty_cluster.three_regions(edges=1, gtms=1)
    gtm, file = cluster.gtms["gtm-1"], cluster.folder / "country.mmdb"
    sound = BUNDLED_DATABASE.read_bytes()
    made = sound.rindex(b"build_epoch\x04\x02") + 13
    file.write_bytes(sound[:made] + (1500000000).to_bytes(4, "big") + sound[made + 4:])
    gtm.config["geography"]["database"] = str(file)
    gtm.write_config()
    cluster.start().settle()
    assert gtm.says("geo.stale")

    for n_refused, broken in enumerate([b"", sound[:len(sound) // 2], bytes(4096) + sound[4096:]], 1):
        file.write_bytes(broken)  # in place, as cp does it
        assert " is in SG" in run_tool("meridianctl", "explain", WWW, "--client", CLIENTS["ap-southeast"],
                                       "--admin", cluster.admin("gtm-1"))
        gtm.signal(signal.SIGHUP)
        until(lambda: cluster.metric("gtm-1", "meridian_config_reloads_failed_total") == n_refused, "it is refused")
        assert [cluster.region_for(subnet) for subnet in CLIENTS.values()] == list(CLIENTS)
    file.write_bytes(sound)
    gtm.signal(signal.SIGHUP)
    until(lambda: gtm.says("config.loaded"), "a sound one is taken", 60)
    assert gtm.stop() == 0
