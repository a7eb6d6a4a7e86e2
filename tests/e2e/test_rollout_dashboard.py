# SPDX-License-Identifier: Apache-2.0
"""Rollouts on the dashboard, in Chromium."""
from browser import Page
from managed_cluster import ManagedCluster
from wait import until

MARKUP = "<img src=x onerror=alert(1)> & <b>co"


def test_a_rollout_is_announced_and_remembered(tmp_path):
    cluster = ManagedCluster(tmp_path)
    cluster.add_region("eu-west", 1)
    cluster.add_gtm("gtm-1")
    cluster.files["rollout.yaml"] = {"wait": "0s"}
    with Page() as page:
        cluster.deploy()
        page.goto(f"http://{cluster.address['eu-west-1']}:{cluster.ports.admin}/dashboard")
        cluster.set_version("2")
        cluster.rollout("apply", cluster.write_directory(), "--stage-wait", "1h", "--message", MARKUP)
        until(lambda: "canary eu-west-1" in page.textContent("#notices"), "the stage is announced")
        cluster.rollout("undo", "--wait")
        until(lambda: "Revision 2: rolled back" in page.textContent("#rollouts"), "the outcome is listed")
        assert MARKUP in page.textContent("#rollouts") and "Revision 1: complete" in page.textContent("#rollouts")
        assert page.isVisible("#rollouts") and "Rollout of" not in page.textContent("#notices")
        until(lambda: "Revision 2: rolled back" in page.textContent("#events"), "the timeline shows the rollback")
        page.screenshot(dict(path=str(tmp_path / "dashboard.png"), fullPage=True))
    cluster.stop()
