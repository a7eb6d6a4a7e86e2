# SPDX-License-Identifier: Apache-2.0
"""Oversized YAML and zone files are refused with the limit named, by every program that reads them."""
import pytest

from cluster import Cluster
from program import run_tool

YAML = {
    "limit of 64 levels": "pools: " + "[" * 200_000,
    "more than 50000 anchors": "".join(f"- &anchor{number} value\n" for number in range(100_000)),
    "more than 32 MiB of text": "- &a " + "x" * 500_000 + "\n" + "- *a\n" * 50_000,
}
RECORDS = "$GENERATE 0-65535 h$ A 192.0.2.1\n"
ZONES = {
    "more than 4194304 records": {"part": RECORDS * 2000},
    "4194304 records": {"part": "$INCLUDE b\n" * 1000, "b": RECORDS},
    "more than 256 MiB of text": {"part": "$GENERATE 0-999999 h$ TXT " + '"${0,64}" ' * 100 + "\n"},
    "more than 10000 files": {"part": "$INCLUDE b\n" * 200, "b": "$INCLUDE c\n" * 200, "c": ""},
    "more than 32 MiB": {"part": "$INCLUDE b\n" * 5000, "b": "h A 192.0.2.1\n" * 50_000},
    "files include each other": {"part": "$INCLUDE b\n" * 10, "b": "$INCLUDE ./part\n" * 10},
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("oversized"))
    cluster.add_region("eu-west", 1)
    cluster.add_gtm("gtm-1")
    try:
        cluster.edges["eu-west-1"].start()
        yield cluster
    finally:
        cluster.stop()


@pytest.mark.parametrize("limit", YAML)
def test_yaml(cluster, tmp_path, limit):
    path = tmp_path / "big.yaml"
    path.write_text(YAML[limit])
    assert limit in run_tool("meridian-gtm", "--check", path, status=78, deadline_s=120)
    assert limit in run_tool("meridianctl", "config", "check", path, status=78, deadline_s=120)
    assert limit in cluster.ctl("eu-west-1", "config", "diff", path, status=78)


def test_a_large_file_at_the_admin_port_names_the_limit(cluster, tmp_path):
    path = tmp_path / "big.yaml"
    path.write_text("# comment\n" * 200_000)
    assert "limit of 1 MiB" in run_tool("meridianctl", "config", "diff", path, "--admin", cluster.admin("eu-west-1"), status=78)


@pytest.mark.parametrize("limit", ZONES)
def test_zone(cluster, tmp_path, limit):
    for name, text in ZONES[limit].items():
        (tmp_path / name).write_text(text)
    (tmp_path / "zone").write_text((cluster.folder / "zone").read_text() + "$INCLUDE part\n")
    gtm = cluster.gtms["gtm-1"]
    gtm.config["dns"]["zones"][0]["file"] = str(tmp_path / "zone")
    gtm.write_config()
    assert limit in run_tool("meridian-gtm", "--check", gtm.path, status=78, deadline_s=120)
