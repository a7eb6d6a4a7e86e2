# SPDX-License-Identifier: Apache-2.0
"""A released GTM steers the services of a current edge that has more than 768. Release 0.1.0 reads only the first 768,
and the edge warns of the rest."""
from scale_site import DEADLINE_S, ManyServices
from versions import RELEASED, only_if, since
from wait import until

N_READ = 800 if since("0.2.0") else 768


@only_if(not since("0.2.0"))
def test_a_released_gtm_steers_the_first_768_services(tmp_path):
    cluster = ManyServices(tmp_path, {"eu-west": 1}, 800, {"eu-west": 2})
    RELEASED.assign(cluster.gtm)
    try:
        cluster.start()
        for number in (0, 767):
            cluster.wait_for_answer(number, "eu-west")
        assert cluster.answered(768) == set()
        until(lambda: cluster.edges["eu-west-1"].says("cluster.services_truncated"), "the edge warns", DEADLINE_S)
    finally:
        cluster.stop()


def test_a_released_gtm_reads_the_roster_of_a_region_with_more_services(tmp_path):
    cluster = ManyServices(tmp_path, {"eu-west": 6}, 800, {"eu-west": 2})
    RELEASED.assign(cluster.gtm)
    try:
        cluster.start()
        until(lambda: any(member.get("post") == "ward" and len(member["services"]) == N_READ
                          for member in cluster.status("gtm-1")["view"]["members"]),
              "the GTM knows an edge only from the roster", DEADLINE_S, 1)
        cluster.wait_for_answer(N_READ - 1, "eu-west")
    finally:
        cluster.stop()
