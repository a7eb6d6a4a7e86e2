# SPDX-License-Identifier: Apache-2.0
"""A gossip key rotation waits for a member that joined with a token, while it starts or reboots and so is not listed."""
import pytest

from program import Program, shut_down
from test_join import FAILED, GTM_1, GTM_2, Site
from wait import until


@pytest.fixture
def site(tmp_path):
    site = Site(tmp_path)
    site.origin.stop()
    site.add("gtm-1", GTM_1, f"@{site.ca}/bootstrap.token")
    site.ctl("rollout", "apply", site.directory, "--wait", "--stage-wait", "0s")
    yield site
    shut_down(list(site.members.values()))


def test_a_stopped_member_blocks_the_removal_of_its_only_secret(site):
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


def test_a_host_that_joins_through_another_gtm_blocks_the_removal(site):
    token = site.token()
    site.add("gtm-2", GTM_2, site.token("gtm", "control"))
    site.wait_for("gtm-2", "alive")
    until(lambda: site.join("late", "127.1.0.1", token, gtm=GTM_2), "gtm-2 knows the token", pause_s=0.3)
    site.ctl("keyring", "install")
    until(lambda: site.ctl("keyring", "use", "2"), "the GTMs use the new secret", pause_s=0.3)
    site.join("with-both-secrets", "127.1.0.2", token)
    for gtm in (GTM_1, GTM_2):
        assert "late is joining" in site.ctl("keyring", "remove", "1", at=gtm, status=FAILED)
    edge = site.members["late"] = Program("late", "meridian-edge", {}, site.folder)
    edge.path = site.folder / "127.1.0.1.d/edge.yaml"
    edge.start()
    until(lambda: site.ctl("keyring", "remove", "1"), "the edge has the new secret", 60, 0.3)
    site.wait_for(edge.name, "alive")
