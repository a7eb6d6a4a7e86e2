# SPDX-License-Identifier: Apache-2.0
"""`top` and `tail` name an older member, and report what the others have."""
import json

from clients import curl
from cluster import WWW, Cluster
from versions import CURRENT, RELEASED
from wait import until


def test_an_older_edge_is_named(tmp_path):
    site = Cluster(tmp_path)
    site.add_region("eu-west", 2)
    gtm = site.add_gtm("gtm-1")
    old = RELEASED.assign(site.edges["eu-west-2"])
    try:
        site.start().settle()
        curl(f"http://{site.http('eu-west-1')}/page", "-H", f"Host: {WWW}")
        for words in ("top", "--by", "path", "--since", "10m", "--count", 1), ("top", "--since", "10m"), ("tail", "--for", "0s"):
            assert "not included: eu-west-2: it runs a release before 0.4.0" in CURRENT.ctl(gtm, *words)
            assert "runs a release before 0.4.0" in CURRENT.ctl(old, *words, "--at", "eu-west-2", status=1)
        until(lambda: "/page" in json.dumps(CURRENT.json(gtm, "top", "--by", "path", "--since", "10m", "--count", 1)), "the new edge counts")
    finally:
        site.stop()
