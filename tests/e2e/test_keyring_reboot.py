# SPDX-License-Identifier: Apache-2.0
"""A gossip key rotation waits for a member that joined with a token, although a reboot takes it off the member list."""
from test_join import FAILED, GTM_1, Site
from wait import until


def test_a_stopped_member_blocks_the_removal_of_its_only_secret(tmp_path):
    site = Site(tmp_path)
    site.origin.stop()
    site.add("gtm-1", GTM_1, f"@{site.ca}/bootstrap.token")
    site.ctl("rollout", "apply", site.directory, "--wait", "--stage-wait", "0s")
    rebooting, removed = edges = [site.add(f"eu-west-{number}", f"127.1.0.{number}", site.token()) for number in (1, 2)]
    for edge in edges:
        site.wait_for(edge.name, "alive")
        edge.shut_down()
    for edge in edges:
        site.wait_for(edge.name, None)
    namesake = site.add(removed.name, "127.1.0.3", site.token())
    site.wait_for(namesake.name, "alive")
    namesake.shut_down()
    site.wait_for(namesake.name, None)
    site.ctl("keyring", "install")
    until(lambda: site.ctl("keyring", "use", "2"), "the GTM uses the new secret", pause_s=0.3)
    site.ctl("forget", removed.name)
    until(lambda: f"{rebooting.name} (left) would be cut off" in site.ctl("keyring", "remove", "1", status=FAILED),
          "the removal is refused", pause_s=0.3)
    rebooting.start()
    until(lambda: site.ctl("keyring", "remove", "1"), "the edge has the new secret", 60, 0.3)
    site.wait_for(rebooting.name, "alive")
