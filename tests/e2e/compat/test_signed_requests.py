# SPDX-License-Identifier: Apache-2.0
"""With an operator key, meridianctl does on members of release 0.1.0 what it does without one, and no more."""
import pytest

from operator_keys import OperatorKey
from versions import CURRENT, ReleasedCluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """eu-west-1 and gtm-1 are released; us-east-1 and gtm-2 are current."""
    cluster = ReleasedCluster(tmp_path_factory.mktemp("signed"), {"eu-west": 1, "us-east": 1}, gtms=2)
    cluster.key = OperatorKey(cluster.keys, "alice")
    CURRENT.assign(cluster.edges["us-east-1"])
    CURRENT.assign(cluster.gtms["gtm-2"])
    try:
        yield cluster.start().settle()
    finally:
        cluster.stop()


@pytest.mark.parametrize("member, line, status", [
    ("eu-west-1", "purge --all --wait", 0),
    ("eu-west-1", "purge --all --here", 0),
    ("eu-west-1", "keyring list", 0),
    ("eu-west-1", "pool list", 0),
    ("eu-west-1", "drain list", 0),
    ("gtm-1", "config show", 0),
    ("gtm-1", "undrain edge us-east-1", 0),
    ("gtm-2", "undrain edge eu-west-1", 0),
    ("us-east-1", "status --at gtm-1", 0),
    ("us-east-1", "undrain edge eu-west-1", 77),
    ("eu-west-1", "undrain edge us-east-1", 77),
])
def test_a_key_changes_nothing_where_a_released_member_takes_part(cluster, member, line, status):
    output = cluster.ctl(member, *line.split(), "--operator-key", cluster.key.path, status=status)
    assert ("The operator key was ignored" in output) == (status == 77)
