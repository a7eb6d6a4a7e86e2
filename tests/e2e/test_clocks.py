# SPDX-License-Identifier: Apache-2.0
"""Steering needs no clock to be right, as long as the members' certificates hold by it."""
import glob
import time

from cluster import CLIENTS
from wait import until


def set_clock(program, off: str) -> None:
    program.prefix = ["env", f"LD_PRELOAD={glob.glob('/usr/lib/*/faketime/libfaketimeMT.so.1')[0]}", f"FAKETIME={off}",
                      "FAKETIME_DONT_FAKE_MONOTONIC=1"]


def test_members_whose_clocks_are_weeks_apart_steer_alike(empty_cluster):
    cluster = empty_cluster.three_regions(edges=1)

    def both_say(region, what):
        until(lambda: {cluster.region_for(CLIENTS["eu-west"], gtm) for gtm in cluster.gtms} == {region}, what, 60)
    set_clock(cluster.gtms["gtm-1"], "+40d")
    set_clock(cluster.edges["eu-west-1"], "+9d")
    cluster.start().settle()
    assert time.strftime("%Y-%m-%d", time.gmtime()) not in cluster.gtms["gtm-1"].log()

    cluster.override("gtm-2", "eu-west", "down", "--for", "1h")
    both_say("us-east", "an hour is not over for who is ahead")
    cluster.override("gtm-1", "eu-west", "down", "--for", "2s", "--ramp", "0s")
    both_say("eu-west", "two seconds are over for who is behind")
    cluster.override("gtm-2", "eu-west", "down")
    both_say("us-east", "the later word holds, though its clock says earlier")

    assert cluster.gtms["gtm-1"].stop() == 0
    cluster.gtms["gtm-1"].prefix = []
    cluster.gtms["gtm-1"].start()
    cluster.override("gtm-1", "eu-west", "clear", "--ramp", "0s")
    both_say("eu-west", "a GTM whose clock was set back is heard")
    cluster.edges["eu-west-1"].kill()
    both_say("us-east", "a region fails over")
