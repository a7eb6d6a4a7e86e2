# SPDX-License-Identifier: Apache-2.0
"""A released GTM takes a reloaded capacity, and `meridianctl restart` names the released members that it cannot restart."""
import json

import pytest

from operator_keys import OperatorKey
from versions import CURRENT, ReleasedCluster, only_if, since
from wait import until

OLD_EDGE, EDGE, OLD_GTM, GTM = "eu-west-1", "eu-west-2", "gtm-1", "gtm-2"


@pytest.fixture(scope="module")
def mixed(tmp_path_factory):
    cluster = ReleasedCluster(tmp_path_factory.mktemp("mixed"), {"eu-west": 2}, gtms=2)
    for member in (cluster.edges[EDGE], cluster.gtms[GTM]):
        CURRENT.assign(member).prefix = ["env", "MERIDIAN_SUPERVISED=1"]
    try:
        yield cluster.start().settle()
    finally:
        cluster.stop()


def test_a_released_gtm_takes_a_reloaded_capacity(mixed):
    edge = mixed.edges[EDGE]
    edge.config["node"]["capacity"]["requests_per_second"] = 70
    edge.write_config()
    CURRENT.ctl(edge, "config", "apply")
    until(lambda: mixed.members_seen_by(mixed.gtms[OLD_GTM])[EDGE]["capacity_rps"] == 70, "the GTM has the new capacity")


@only_if(not since("0.4.0"))
@pytest.mark.parametrize("scopes", [None, "rollout"] if since("0.3.0") else [None])
def test_a_released_member_that_needs_a_restart_is_refused(mixed, scopes):
    def reasons(*words: str, status: int) -> dict[str, str]:
        said = CURRENT.ctl(mixed.gtms[GTM], "restart", *words, "--json", "--dry-run", "--operator-key", key.path, status=status)
        return {row["name"]: row["reason"] for row in json.JSONDecoder().raw_decode(said)[0]["members"]}

    key = OperatorKey(mixed.keys, scopes or "all", **({"scopes": scopes} if scopes else {}))
    edge = mixed.edges[OLD_EDGE]
    edge.config["limits"] = {"buffers": "256MiB"}
    edge.write_config()
    CURRENT.ctl(edge, "config", "apply")
    refused = reasons(status=1)
    assert list(refused) == [OLD_EDGE] and "too old" in refused[OLD_EDGE]
    assert "pass --drain-time" in reasons(EDGE, status=1)[EDGE]
    assert reasons(EDGE, GTM, "--drain-time", "5s", status=0) == {EDGE: "", GTM: ""}
